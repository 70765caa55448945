/** `/v1/health/…`: services and nodes with their checks. */
import { type CheckEntry, type CheckStatus, tagFilter } from "../../../registry/index.ts";
import type { ContentReads } from "../../access/guarded-reads.ts";
import { blockingList, type ReadContext } from "../../blocking/blocking.ts";
import { argument, type Call, nameArgument, type Route } from "../../http/route.ts";
import { matchesMeta, nodeMetaOf } from "../instance-filter.ts";
import { addressedInstance } from "../json/addressed.ts";
import { checkJson, instanceJson } from "../json/consul-json.ts";
import { sortedNear } from "../near.ts";

export function healthRoutes(context: ReadContext): readonly Route[] {
  const instances = (kind: "service" | "connect") => (call: Call) => {
    const name = nameArgument(call, "Missing service name");
    const passing = call.query.flag("passing", "Invalid value for ?passing");
    const meta = nodeMetaOf(call.query);
    const hasTags = tagFilter(call.query.all("tag"));
    return blockingList(context, call, { kind, name }, instanceJson, (reads) => {
      const found = reads[kind](name)
        .filter((one) => hasTags(one.service) && matchesMeta(one.node, meta))
        .filter((one) => !passing || one.checks.every(({ status }) => status === "passing"));
      return sortedNear(context, reads, call, found, (one) => one.node.name).map(addressedInstance(reads));
    });
  };

  const checks = (call: Call) => {
    const name = nameArgument(call, "Missing service name");
    return blockingList(context, call, { kind: "serviceChecks", service: name }, checkJson, (reads) =>
      inOrder(reads, call, reads.checksOfService(name)),
    );
  };

  const node = (call: Call) => {
    const name = nameArgument(call, "Missing node name");
    const known = context.reads(call).node(name)?.name ?? name;
    return blockingList(context, call, { kind: "nodeChecks", node: known }, checkJson, (reads) =>
      reads.checksOfNode(known),
    );
  };

  /** An unknown state is not an error; the list is then empty. */
  const state = (call: Call) => {
    const requested = argument(call, "Missing check state");
    const known: CheckStatus | "any" | undefined = isState(requested) ? requested : undefined;
    return blockingList(context, call, { kind: "checks", state: known ?? "any" }, checkJson, (reads) =>
      known ? inOrder(reads, call, reads.checksInState(known)) : [],
    );
  };

  const inOrder = (reads: ContentReads, call: Call, checks: readonly CheckEntry[]) =>
    sortedNear(context, reads, call, ofNodes(reads, checks, call), (check) => check.node);

  return [
    { path: "/v1/health/service/*", methods: { GET: instances("service") } },
    { path: "/v1/health/connect/*", methods: { GET: instances("connect") } },
    { path: "/v1/health/checks/*", methods: { GET: checks } },
    { path: "/v1/health/node/*", methods: { GET: node } },
    { path: "/v1/health/state/*", methods: { GET: state } },
  ];
}

function ofNodes(reads: ContentReads, checks: readonly CheckEntry[], call: Call): readonly CheckEntry[] {
  const meta = nodeMetaOf(call.query);
  if (meta.length === 0) return checks;
  return checks.filter((check) => matchesMeta(reads.node(check.node) ?? { meta: {} }, meta));
}

function isState(text: string): text is CheckStatus | "any" {
  return text === "any" || text === "passing" || text === "warning" || text === "critical";
}
