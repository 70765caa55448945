/**
 * `/v1/catalog/register` and `deregister`: nodes without an agent, whose services and checks an external program
 * keeps up to date. One registration is one transaction. Only agents write their fabric nodes. Entries that are added
 * below such a node disappear with the agent's next full sync, as in Consul.
 */
import { FabricError } from "../../../base/errors/index.ts";
import {
  derivedNodeId,
  missingNode,
  type NodeRecord,
  type TxnOperation,
  unknownAddress,
} from "../../../registry/index.ts";
import type { ReadContext } from "../../blocking/blocking.ts";
import { assertDatacenter, assertDatacenterNamed, refuseUnsupported } from "../../blocking/read-mode.ts";
import { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { type Call, json, type Route } from "../../http/route.ts";
import { readCatalogCheck, readCatalogService, readNode, serviceWithId } from "../body/catalog-body.ts";
import { consulNodeMeta } from "../json/node-meta.ts";

export function catalogWriteRoutes(context: ReadContext): readonly Route[] {
  const { registry } = context;
  const bodyOf = ({ query, request }: Call) => {
    refuseUnsupported(query);
    assertDatacenter(query, registry.datacenter);
    const body = BodyFields.parse(request.body);
    assertDatacenterNamed(body.text("datacenter") ?? "", registry.datacenter);
    // The entry of this datacenter with the same name must not change instead.
    if (body.text("peername")) throw badRequest("Cannot change the entries of a peer; omit PeerName");
    const node = body.name("node");
    if (node === "") throw badRequest("Must provide node");
    return { body, node };
  };

  /** Returns the reason if the transaction was refused. */
  const attempt = async (call: Call, operations: readonly TxnOperation[]) =>
    (await context.writes(call).txn(operations)).errors[0]?.what;

  const run = async (call: Call, operations: readonly TxnOperation[]) => {
    assertAccepted(await attempt(call, operations));
    return json(call, true);
  };

  const register = async (call: Call) => {
    const { body, node } = bodyOf(call);
    const reads = context.reads(call);
    const existing = reads.node(node);
    const entries = readEntries(body, node);
    const withNode = (verb: "set" | "cas"): TxnOperation[] => {
      const record = readNode(body, reads, { id: derivedNodeId(node), address: unknownAddress });
      return [{ kind: "node", verb, index: 0, record }, ...entries];
    };
    if (body.boolean("skipnodeupdate")) {
      // The node may exist although the token cannot read it.
      let refusal = existing || entries.length > 0 ? await attempt(call, entries) : missingNode;
      if (refusal === missingNode) {
        refusal = await attempt(call, withNode("cas"));
        // Another client may have created the node meanwhile.
        if (refusal && reads.node(node)) refusal = await attempt(call, entries);
      }
      assertAccepted(refusal);
    } else if (existing?.fabric) {
      assertUnchanged(existing, body);
      assertAccepted(await attempt(call, entries));
    } else {
      if (!body.text("address")) throw badRequest("Must provide address if SkipNodeUpdate is not set");
      assertAccepted(await attempt(call, withNode("set")));
    }
    return json(call, true, context.warnings.onWrites(entries));
  };

  /** Deletes a check, else a service, else the node with all its entries. Missing entries are not an error. */
  const deregister = (call: Call) => {
    const { body, node } = bodyOf(call);
    const serviceId = body.text("serviceid") ?? "";
    const checkId = body.text("checkid") ?? "";
    const common = { verb: "delete", index: 0 } as const;
    if (serviceId !== "")
      return run(call, [{ kind: "service", ...common, record: serviceWithId(node, serviceId, serviceId) }]);
    if (checkId !== "") {
      const named = BodyFields.of({ CheckID: checkId }, "");
      return run(call, [{ kind: "check", ...common, record: readCatalogCheck(named, node) }]);
    }
    const named = BodyFields.of({ Node: node, Address: "127.0.0.1" }, "");
    return run(call, [{ kind: "node", ...common, record: readNode(named, context.reads(call)) }]);
  };

  return [
    { path: "/v1/catalog/register", methods: { PUT: register } },
    { path: "/v1/catalog/deregister", methods: { PUT: deregister } },
  ];
}

/** Returns the writes of a registration's service and checks. */
function readEntries(body: BodyFields, node: string): TxnOperation[] {
  const service = body.object("service");
  const check = body.object("check");
  const set = { verb: "set", index: 0 } as const;
  const entries: TxnOperation[] = [];
  if (service) entries.push({ kind: "service", ...set, record: readCatalogService(service, node) });
  for (const one of [...(check ? [check] : []), ...body.list("checks")])
    entries.push({ kind: "check", ...set, record: readCatalogCheck(one, one.name("node") || node) });
  return entries;
}

/** A registration may repeat the fields of a fabric node, or omit them. @throws API_BAD_REQUEST */
function assertUnchanged(node: NodeRecord, body: BodyFields): void {
  const refused = (what: string) =>
    badRequest(`node ${JSON.stringify(node.name)} belongs to the fabric: only its agent changes its ${what}`);
  const differs = (current: NodeRecord["meta"], given: NodeRecord["meta"] = {}) =>
    Object.entries(given).some(([key, value]) => current[key] !== value);
  if (
    (body.text("address") || node.address) !== node.address ||
    differs(node.taggedAddresses, body.textMap("taggedaddresses"))
  )
    throw refused("address; set SkipNodeUpdate");
  if (differs(consulNodeMeta(node), body.textMap("nodemeta", "meta")))
    throw refused("metadata; use --node-meta, or set SkipNodeUpdate");
}

function assertAccepted(refusal: string | undefined): void {
  if (refusal !== undefined) throw new FabricError("REGISTRY_INVALID", refusal);
}
