# Timing of the container testbed: the defaults, with three long waits shortened.
timing:
  holdMs: 3000
  voterGraceMs: 3000
  repairGraceMs: 5000

# Prometheus of the profile monitoring scrapes /metrics without a token.
openProbes: true
