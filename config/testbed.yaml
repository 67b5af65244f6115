# Timing of the container testbed: the defaults, with three long waits shortened.
timing:
  holdMs: 3000
  voterGraceMs: 3000
  repairGraceMs: 5000
