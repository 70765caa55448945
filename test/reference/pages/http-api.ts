/** docs/reference/http-api.md: the table of rights, with the summaries of Heddle's operations. */
import { heddleOperations } from "../../../api/create-api.ts";
import { featureOperations } from "../../fixtures/feature-operations.ts";
import { code, document, prose, table } from "../markdown.ts";
import { type RouteRights, routeRights } from "../route-rights.ts";

const nodeCheck = "A check of the node itself needs `node:write`.";
const nodeChange = "A change of the node or of one of its own checks needs `node:write`.";

/** Conditions that the one request per route of the test does not show. */
const notes: readonly (readonly [RegExp, string])[] = [
  [/^\/v1\/heddle\/history-rules\/\*/, "Needs the right for every possible key with the prefix."],
  [/^\/v1\/acl\/bootstrap/, "Works once per store, and only for root."],
  [/^\/v1\/acl\/login/, "Needs a valid bearer token of an auth method."],
  [/^\/v1\/acl\/logout/, "Needs a token from a login."],
  [/^\/v1\/agent\/check\//, nodeCheck],
  [/^\/v1\/agent\/checks/, "The checks of the node itself need `node:read`."],
  [
    /^\/v1\/agent\/service\/register/,
    "Also needs the right for a service or check that it replaces, and for a proxy's destination.",
  ],
  [/^\/v1\/catalog\/(de)?register/, nodeChange],
  [
    /^\/v1\/kv/,
    "With `?recurse` or `?keys`, GET leaves out unreadable keys; DELETE needs the right for every possible key.",
  ],
  [/^\/v1\/query$/, "Queries without a name need no right to create, and `acl:write` to list."],
  [/^\/v1\/query\/\*/, "`…/execute` needs no right and is filtered by `service:read` and `node:read`."],
  [
    /^\/v1\/txn/,
    "The table shows an operation on a service. Each operation needs the right for its own key, node or service.",
  ],
];

export function page(): string {
  const unsupported = routeRights.filter(({ results }) => results[0] === "501");
  const served = routeRights.filter(({ results }) => !["400", "501"].includes(results[0] ?? ""));
  const isOwn = ({ path }: RouteRights) => path.startsWith("/v1/heddle/");
  const ofConsul = served.filter((route) => !isOwn(route));
  return document(
    "HTTP API",
    "`api/heddle/`, the `routes.ts` of features and the tested table `test/reference/route-rights.ts`",
    [
      "Without ACLs, only root's local sockets have `operator:write`, `acl:read` and `acl:write`. With [ACLs](../guides/acl.md), a request without a **required** right gets status 403. Without a right under **filtered by**, the response leaves out the entries or fields that need it. `key:write` means a rule `key` or `key_prefix` with the policy `write` for the key of the request; `write` includes `read`. The rules `agent` and `session` name the node. A `*` stands for the rest of the path. The column **tenant** says whether a tenant's token may use the route, for the tenant's own entries.",
      "## Heddle's API",
      "`/v1/heddle/openapi.json` describes the parameters and the responses.",
      table(
        ["route", "purpose", "required", "filtered by", "tenant"],
        served.filter(isOwn).flatMap(operationRows),
      ),
      "## Consul's API",
      "[compatibility.md](compatibility.md) lists the differences from Consul. `/v1/config`, `/v1/enumerate`, `/v1/hosts/*`, `/v1/services/*` and `/v1/version` are the routes of Mesos-DNS, which need `--naming mesos`.",
      table(["paths", "methods", "required", "filtered by", "tenant"], consulRows(ofConsul)),
      noteList(ofConsul),
      "## Unsupported routes of Consul",
      `These return status 501 with the reason, except for the more specific paths above: ${unsupported.map(({ path }) => code(path)).join(", ")}.`,
    ],
  );
}

/** Paths of one family, such as `/v1/acl`, share a row if all other cells are equal. */
function consulRows(routes: readonly RouteRights[]): string[][] {
  const cells = (route: RouteRights) => [route.methods.join(" "), ...rightsCells(route)];
  const rows = Map.groupBy(routes, (route) => JSON.stringify([route.path.split("/")[2], cells(route)]));
  return [...rows.values()].map((same) => [
    same.map(({ path }) => code(path)).join(", "),
    ...same.slice(0, 1).flatMap(cells),
  ]);
}

function noteList(routes: readonly RouteRights[]): string {
  return [...Map.groupBy(routes.filter(noteOf), noteOf)]
    .map(([note, same]) => `- ${[...new Set(same.map(({ path }) => code(path)))].join(", ")}: ${note}`)
    .join("\n");
}

function operationRows(route: RouteRights): string[][] {
  return route.methods.map((method) => {
    const operation = operations.find(
      (each) => each.method === method && each.path.replace(/\{\w+\}$/, "*") === route.path,
    );
    if (!operation) throw new Error(`${method} ${route.path} has a row of rights, but no operation`);
    const purpose = `${prose(operation.summary).replace(/\.$/, "")}. ${noteOf(route)}`.trim();
    return [code(`${method} ${operation.path}`), purpose, ...rightsCells(route)];
  });
}

function rightsCells({ required, optional, results }: RouteRights): string[] {
  return [
    required.map(code).join(", ") || "none",
    optional.map(code).join(", "),
    results[3] === "no" ? "no" : "yes",
  ];
}

function noteOf({ path }: RouteRights): string {
  return notes.find(([paths]) => paths.test(path))?.[1] ?? "";
}

/** An operation exists only if its backend does. No request is sent, so each backend can be a placeholder. */
const placeholder: never = new Proxy({}, { get: () => placeholder }) as never;
const server = {
  links: placeholder,
  backups: placeholder,
  barrier: placeholder,
  cluster: placeholder,
  recovery: placeholder,
  fabric: placeholder,
  addresses: placeholder,
} as never;
const operations = heddleOperations(
  {
    self: placeholder,
    clock: placeholder,
    local: placeholder,
    server,
    featureOperations: featureOperations(() => placeholder),
  },
  placeholder,
);
