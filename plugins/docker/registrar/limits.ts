/** Limits and intervals of the registrar, each with its default. */
import type { FactLimits } from "./facts.ts";

export interface RegistrarLimits extends FactLimits {
  /** Maximum number of containers on this node; others are omitted and reported. */
  readonly containersMax: number;
  /** Services per container; then REGISTRAR_LIMIT. */
  readonly servicesMax: number;
  /** Maximum number of queued inspections; beyond it, everything is read again instead. */
  readonly pendingMax: number;
  /** Maximum number of concurrent inspections. */
  readonly inspectionsMax: number;
  /** Maximum wait for the engine at the start; only the registrations of containers whose process runs are then kept. */
  readonly startMs: number;
  /** Interval at which everything is read again, regardless of events. */
  readonly resyncMs: number;
  /** Delay before the engine is contacted again; doubled each time. */
  readonly backoffMinMs: number;
  /** Maximum delay. */
  readonly backoffMaxMs: number;
  /** Interval at which the processes of containers are checked while the engine is unreachable. */
  readonly watchMs: number;
  /** Time after which a container that survived its stop signal is registered again. */
  readonly stopPatienceMs: number;
  /** Maximum length of a chain of containers that each share the network of the next. */
  readonly sharedNetworkHopsMax: number;
  /** Problems listed by `heddle status`; all are counted. */
  readonly problemsShownMax: number;
}

export const registrarLimits: RegistrarLimits = {
  containersMax: 1024,
  servicesMax: 32,
  namesMax: 128,
  outputBytesMax: 4096,
  pendingMax: 4096,
  inspectionsMax: 4,
  startMs: 1500,
  resyncMs: 300_000,
  backoffMinMs: 100,
  backoffMaxMs: 5000,
  watchMs: 1000,
  stopPatienceMs: 300_000,
  sharedNetworkHopsMax: 4,
  problemsShownMax: 20,
};
