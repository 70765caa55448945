/** The limits and intervals for the services of a Swarm. */

export const swarmServiceLimits = {
  /** Size of the `deploy.labels` of one service; beyond it, none of them counts. */
  labelBytesMax: 65_536,
  /** Interval at which a node looks whether it is a manager. */
  reviewMs: 10_000,
  /** Time after a task's start from which a missing service address is a problem. */
  addressWaitMs: 30_000,
  /** Names of a stack in the overlays of one service that are left to Docker. */
  overlayNamesMax: 256,
  /** Interval at which a manager reads all services again, regardless of events. */
  rereadMs: 60_000,
  /** Interval at which a manager looks for leaving tasks during a change. Docker sends their stop signal 2 s after its decision. */
  leavingPollMs: 300,
  /** Time after an event of a service or a node for which the manager does so. */
  changeMs: 5000,
  /** Time for which it publishes a leaving task. */
  leavingMs: 60_000,
} as const;
