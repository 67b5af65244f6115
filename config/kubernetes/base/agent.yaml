# The configuration of every pod. A change restarts the pods.
content:
  port: 4102
