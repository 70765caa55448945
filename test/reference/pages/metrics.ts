/** The page of metrics, from the calls of `gauge`, `counter` and `durations` in the product. */
import { productFiles } from "../../rules/source-files.ts";
import { code, document, prose, table } from "../markdown.ts";

const sources = productFiles();
const definition = /\b(gauge|counter|durations)\(\s*"([^"]+)",\s*"([^"]+)"/g;

/** A call has its labels only at run time. A test compares these with a running process; the first match counts. */
const labels: readonly (readonly [name: RegExp, labels: string])[] = [
  [/^consul_state_/, "datacenter"],
  [/^heddle_http_duration/, "code method"],
  [/^heddle_store_duration/, "request"],
  [/^heddle_agent_checks_by_status/, "status"],
  [/^heddle_(node|pool)_addresses/, "network pool"],
  [/^heddle_paths_failing/, "cause"],
  [/^heddle_policy_(refused|audited)_packets/, "direction policy"],
  [/^heddle_egress_names_missed/, "reason"],
  [/^heddle_egress_names_limited/, "verdict"],
  [/^heddle_conntrack_refused/, "network"],
  [/^heddle_filter_refused/, "rule"],
  [/^heddle_public_addresses_announced/, "by"],
  [/^heddle_public_addresses_free/, "family"],
  [/^heddle_fabric_problems/, "kind"],
  [/^heddle_fabric_(servers|store|nodes|paths|bgp|links)/, "state"],
  [/^heddle_tenant_quota/, "quota tenant"],
  [/^heddle_tenant_/, "tenant"],
  [/^heddle_dns_queries/, "clients transport"],
  [/^heddle_dns_replies/, "clients result"],
  [/^heddle_dns_/, "clients"],
];

export function labelsOf(metric: string): string[] {
  return labels.find(([name]) => name.test(metric))?.[1].split(" ") ?? [];
}

function roleOf(path: string): "all" | "agent" | "server" {
  if (/^(daemon|features\/[^/]+)\/server\//.test(path)) return "server";
  if (/^(daemon|features\/[^/]+)\/agent\//.test(path) || path.endsWith("agent-meter.ts")) return "agent";
  const feature = /^features\/[^/]+\//.exec(path)?.[0];
  if (feature === undefined) return "all";
  // A feature without those two folders runs in one process only.
  const files = sources.filter((file) => file.path.startsWith(feature));
  if (files.some((file) => file.path.startsWith(`${feature}server/`))) return "all";
  return files.some(({ text }) => text.includes("agentPart(")) ? "agent" : "server";
}

function tableOf(role: ReturnType<typeof roleOf>): string {
  const rows = sources
    .filter(({ path }) => roleOf(path) === role)
    .flatMap(({ text }) => [...text.matchAll(definition)])
    .map(([, kind = "", dotted = "", help = ""]) => {
      const name = dotted.replaceAll(/[.-]/g, "_");
      return [
        code(name),
        kind.replace("durations", "histogram"),
        labelsOf(name).map(code).join(", "),
        prose(help),
      ];
    });
  return table(["metric", "type", "labels", "meaning"], rows.toSorted());
}

const introduction = `Every process serves its metrics at \`/v1/agent/metrics\`: in Prometheus' format with \`?format=prometheus\` or a scraper's \`Accept\` header, otherwise as Consul's JSON.
[examples/monitoring](../../examples/monitoring) has a configuration for Prometheus, alert rules, and a dashboard to import into Grafana.

- **Other hosts** need [\`--https\`](../operations/certificates.md#https) and \`scheme: https\`, because plain HTTP listens on loopback.
- **With [ACLs](../guides/acl.md)**, Prometheus needs the token of \`heddle acl token create --for prometheus\` in \`authorization: { credentials: … }\`.
- **In JSON**, names have dots: \`heddle.dns.dropped.total\`. Counters and samples start with the process, and not every ten seconds as in Consul.
- **Names that begin with \`consul\`** have the same meaning as in Consul.
- **Names that begin with \`heddle_etcd\`** exist only on servers that [run etcd](../guides/servers.md).
- **Histograms** are in seconds. That of HTTP requests leaves out blocking queries. That of the store has the \`request\`s \`transaction\` (until it is durable) and \`range\` (reads).`;

/** prom-client measures these. */
const ofProcess = [
  ["process_cpu_seconds_total", "CPU time"],
  ["process_start_time_seconds", "Time of the start"],
  ["process_open_fds", "Open files and sockets"],
  ["process_max_fds", "Limit of open files"],
  [
    "nodejs_eventloop_lag_p99_seconds",
    "Delay of the event loop since the last request; it delays each answer",
  ],
  ["nodejs_gc_duration_seconds", "Histogram of garbage collections by `kind`"],
] as const;

export function page(): string {
  return document("Metrics", "the definitions of the metrics", [
    introduction,
    "## Every process",
    tableOf("all"),
    "Prometheus also gets metrics that begin with `process_` and `nodejs_`, measured from the first request on. The most useful are:",
    table(
      ["metric", "meaning"],
      ofProcess.map(([name, meaning]) => [code(name), meaning]),
    ),
    "## Nodes",
    "`heddle up` and `heddle agent` have these. `clients` is `host` or `containers`, by the listener. A node claims another block when its free addresses run out.",
    tableOf("agent"),
    "## Servers",
    "`heddle up` and `heddle server` have these.",
    tableOf("server"),
  ]);
}
