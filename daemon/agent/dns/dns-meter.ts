/** Metrics of a node's DNS. */
import { counter, durations, gauge, type Labels, type Metric } from "../../../api/index.ts";
import type { DnsServer, DnsStats } from "../../../dns/index.ts";

/** By the clients of a listener: `host` or `containers`. */
export type MeasuredListeners = Readonly<Record<string, Pick<DnsServer, "stats" | "durations"> | undefined>>;

export function dnsMetrics(listeners: MeasuredListeners): readonly Metric[] {
  const all = Object.entries(listeners).flatMap(([clients, server]) =>
    server ? [{ labels: { clients }, stats: server.stats(), times: server.durations }] : [],
  );
  const each = (read: (stats: DnsStats) => number) =>
    all.map(({ labels, stats }) => ({ value: read(stats), labels }));
  const split = (read: (stats: DnsStats) => readonly (readonly [Labels, number])[]) =>
    all.flatMap(({ labels, stats }) =>
      read(stats).map(([more, value]) => ({ value, labels: { ...labels, ...more } })),
    );
  return [
    counter(
      "heddle.dns.queries.total",
      "DNS queries by transport",
      split(({ udp, tcp }) => [
        [{ transport: "udp" }, udp],
        [{ transport: "tcp" }, tcp],
      ]),
    ),
    counter(
      "heddle.dns.replies.total",
      "DNS replies by response code; repeated ones count as cached",
      split(({ replies, ready }) => [
        [{ result: "cached" }, ready],
        ...Object.entries({ SERVFAIL: 0, ...replies }).map(([result, count]) => [{ result }, count] as const),
      ]),
    ),
    durations(
      "heddle.dns.duration.seconds",
      "Time to answer DNS queries without a cached reply",
      all.map(({ labels, times }) => ({ value: times, labels })),
    ),
    counter(
      "heddle.dns.dropped.total",
      "DNS queries dropped because of a limit",
      each(({ dropped }) => dropped),
    ),
    counter(
      "heddle.dns.limited.total",
      "DNS replies held back by the rate limit",
      each(({ limited }) => limited),
    ),
    counter(
      "heddle.dns.forwarded.total",
      "DNS queries for other name servers",
      each(({ forward }) => forward.asked),
    ),
    counter(
      "heddle.dns.forward_failures.total",
      "DNS queries that no other name server answered",
      each(({ forward }) => forward.failed),
    ),
    gauge(
      "heddle.dns.cached",
      "Cached DNS replies",
      each(({ readyEntries }) => readyEntries),
    ),
  ];
}
