/** Metrics of a node: its connection to the servers, its addresses and the kernel. */
import { counter, gauge, type Metric } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { ControlClient } from "../../../control/index.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";

export interface MeasuredNode {
  readonly client: Pick<ControlClient, "state">;
  /** Absent with `--insecure`. */
  readonly trust: { readonly untilMs: number | undefined } | undefined;
  readonly clock: Pick<Clock, "wallMs">;
  readonly dataplane: {
    readonly ipam: Pick<Dataplane["ipam"], "status">;
    readonly reconciler: Pick<Dataplane["reconciler"], "status">;
  };
}

export function nodeMetrics({ client, trust, clock, dataplane }: MeasuredNode): readonly Metric[] {
  const { passes, operations, repairs, problemCount } = dataplane.reconciler.status;
  const untilMs = trust?.untilMs;
  const pools = dataplane.ipam.status();
  const byPool = (read: (pool: (typeof pools)[number]) => number) =>
    pools.map((each) => ({ value: read(each), labels: { network: each.network, pool: each.pool } }));
  return [
    gauge(
      "heddle.server.connected",
      "1 while this node is connected to a server",
      Number(client.state.connected),
    ),
    gauge(
      "heddle.views.age.seconds",
      "Age of what this node knows of the fabric; 0 while it follows every change",
      viewsAgeMs(client.state) / 1000,
    ),
    gauge(
      "consul.agent.tls.cert.expiry",
      "Seconds until the certificate of this node expires",
      untilMs === undefined ? [] : (untilMs - clock.wallMs()) / 1000,
    ),
    gauge(
      "heddle.node.addresses.used",
      "Addresses of this node in use",
      byPool(({ used }) => used),
    ),
    gauge(
      "heddle.node.addresses.free",
      "Free addresses in the blocks of this node",
      byPool(({ free }) => free),
    ),
    counter("heddle.kernel.passes.total", "Comparisons of the kernel with the desired state", passes),
    counter("heddle.kernel.operations.total", "Changes of the kernel", operations),
    counter(
      "heddle.kernel.repairs.total",
      "Changes of the kernel that undid those of other programs",
      repairs,
    ),
    gauge("heddle.kernel.problems", "Changes that the kernel refuses", problemCount),
  ];
}

function viewsAgeMs({ connected, storeSilentMs = 0, lastContactMs }: ControlClient["state"]): number {
  return connected ? storeSilentMs : (lastContactMs ?? process.uptime() * 1000);
}
