/** Gives the guard the real kernel. The part loads this module, and with it the whole feature, when the table begins to fill. */
import type { Clock } from "../../../base/clock/index.ts";
import type { Log } from "../../../daemon/process/index.ts";
import { systemHost } from "../../../host/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { loadCrowdedTable } from "../kernel/index.ts";
import type { KindSources } from "./connection-kinds.ts";
import { readTableSize } from "./problems.ts";
import { TableGuard } from "./table-guard.ts";

export async function openGuard(
  { kernel, clock, log }: { readonly kernel: Kernel; readonly clock: Clock; readonly log: Log },
  applied: () => KindSources | undefined,
  inherits: boolean,
): Promise<TableGuard> {
  const table = new (await loadCrowdedTable())(kernel, clock);
  const host = systemHost();
  return new TableGuard({ kernel, table, size: () => readTableSize(host), applied, clock, log, inherits });
}
