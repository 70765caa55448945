/** Metrics of a node's connection to the servers. */
import { gauge, type Metric } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { ControlClient } from "../../../control/index.ts";

export interface MeasuredConnection {
  readonly client: Pick<ControlClient, "state">;
  /** Absent with `--insecure`. */
  readonly trust: { readonly untilMs: number | undefined } | undefined;
  readonly clock: Pick<Clock, "wallMs">;
}

export function connectionMetrics({ client, trust, clock }: MeasuredConnection): readonly Metric[] {
  const untilMs = trust?.untilMs;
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
  ];
}

function viewsAgeMs({ connected, storeSilentMs = 0, lastContactMs }: ControlClient["state"]): number {
  return connected ? storeSilentMs : (lastContactMs ?? process.uptime() * 1000);
}
