/**
 * The part that lets no network fill the conntrack table, and reports a table that is full. While the table is nearly empty,
 * it reads two numbers per second, and has neither a rule nor further code.
 */
import { counter, gauge, problemRows } from "../../../api/index.ts";
import { every } from "../../../base/clock/index.ts";
import { agentPart } from "../../../daemon/agent/index.ts";
import { systemHost } from "../../../host/index.ts";
import { hasTable, type NodeDesired } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import type { TableGuard } from "./table-guard.ts";

/** The guard starts when the table has this part of its entries, early enough to follow a table that fills in two seconds. */
const guardedShare = 1 / 16;

export const conntrackRoomPart = agentPart({
  name: "conntrack room",
  needs: {},
  open(context) {
    const { kernel, clock, teardown } = context;
    const host = systemHost();
    const read = (name: string) => Number(host.read(`/proc/sys/net/netfilter/nf_conntrack_${name}`));
    let applied: NodeDesired | undefined;
    let guard: TableGuard | undefined;
    let opening: Promise<void> | undefined;
    const watch = async (inherits = false) => {
      if (guard || !(inherits || read("count") > read("max") * guardedShare)) return;
      guard = await (await import("./open-guard.ts")).openGuard(context, () => applied, inherits);
    };
    return {
      value: (...question: Parameters<TableGuard["refusalOf"]>) => guard?.refusalOf(...question),
      applied(state) {
        applied = state;
      },
      async serve() {
        await watch(await hasTable(kernel, declared.tables.crowded));
        const timer = every(1000, clock, () => (opening = watch()));
        teardown.add("conntrack room", async () => {
          timer.cancel();
          await opening;
          await guard?.close();
        });
      },
      status: () => problemRows("conntrack", guard?.problems() ?? []),
      metrics: () => [
        gauge(
          "heddle.conntrack.refused",
          "1 for each network whose new connections the node refuses, because it fills the conntrack table",
          [...(guard?.refusedNetworks ?? [])].map((network) => ({ value: 1, labels: { network } })),
        ),
        counter(
          "heddle.conntrack.refusals",
          "Times that the node began to refuse a network, because it filled the conntrack table",
          guard?.refusals ?? 0,
        ),
      ],
      tenantProblems: () => guard?.tenantProblems() ?? [],
    };
  },
});
