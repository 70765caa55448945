/** Limits and intervals of the registrar, each with its default. */
export const registrarLimits = {
  /** Maximum number of containers on this node; others are omitted and reported. */
  containersMax: 1024,
  /** Services per container; then REGISTRAR_LIMIT. */
  servicesMax: 32,
  /** Maximum number of names of one container in one network. */
  namesMax: 128,
  /** Maximum number of stored bytes of a health check's output. */
  outputBytesMax: 4096,
  /** Maximum number of queued inspections; beyond it, everything is read again instead. */
  pendingMax: 4096,
  /** Maximum number of concurrent inspections. */
  inspectionsMax: 4,
  /** Maximum wait for the engine at the start; only the registrations of containers whose process runs are then kept. */
  startMs: 1500,
  /** Interval at which everything is read again, regardless of events. */
  resyncMs: 300_000,
  /** Delay before the engine is contacted again; doubled each time. */
  backoffMinMs: 100,
  /** Maximum delay. */
  backoffMaxMs: 5000,
  /** Interval at which the processes of containers are checked while the engine is unreachable. */
  watchMs: 1000,
  /** Time after which a container that survived its stop signal is registered again. */
  stopPatienceMs: 300_000,
  /** Maximum length of a chain of containers that each share the network of the next. */
  sharedNetworkHopsMax: 4,
  /** Problems listed by `heddle status`; all are counted. */
  problemsShownMax: 20,
};

export type RegistrarLimits = Readonly<typeof registrarLimits>;
