/**
 * `/v1/txn`: several operations on keys and catalog, all or none. A failed operation causes 409 and is named in the
 * response. With `?stale`, a transaction that only reads is answered from memory.
 */
import { isFabricError } from "../../../base/errors/index.ts";
import { isReadOnlyTxn, type TxnAnswer } from "../../../registry/index.ts";
import type { ReadContext } from "../../blocking/blocking.ts";
import { readHeaders } from "../../blocking/blocking.ts";
import { readMode } from "../../blocking/read-mode.ts";
import { jsonText, plainText } from "../../http/request.ts";
import type { Call, Route } from "../../http/route.ts";
import { readTxn, txnJson } from "../body/txn-body.ts";

/**
 * Body of a transaction; larger ones return 413.
 *
 * Equal to Consul's default; base64 makes values a third longer.
 */
export const txnBytesMax = 512 * 1024;

export function txnRoute(context: ReadContext, bytesMax = txnBytesMax): Route {
  const { registry } = context;
  const run = async (call: Call) => {
    const { query, request } = call;
    const requestedMode = readMode(query, registry.datacenter);
    if (request.body.length > bytesMax) return tooLarge(request.body.length, bytesMax);
    const reads = context.reads(call);
    const operations = readTxn(request.body, reads);
    const mode = isReadOnlyTxn(operations) ? requestedMode : "leader";
    // `?stale` has skipped the confirmation that the rights for a write need.
    if (requestedMode === "stale" && mode !== "stale") await registry.barrier();
    const writes = context.writes(call);
    const running = mode === "stale" ? writes.staleTxn(operations) : writes.txn(operations);
    const answer = await refusedAsErrors(running, registry.index);
    const headers = readHeaders(context, registry.index, mode);
    if (answer.errors.length > 0) return jsonText(txnJson(answer), headers, 409);
    return jsonText(txnJson(answer), { ...headers, ...context.warnings.onWrites(operations) });
  };
  return { path: "/v1/txn", methods: { PUT: run } };
}

/** As in Consul, a denied operation is reported like a failed one. */
async function refusedAsErrors(answer: Promise<TxnAnswer>, revision: number): Promise<TxnAnswer> {
  try {
    return await answer;
  } catch (error) {
    if (!isFabricError(error, "REGISTRY_PERMISSION_DENIED")) throw error;
    return { revision, outcomes: [], errors: [{ at: Number(error.details["at"]), what: error.message }] };
  }
}

function tooLarge(bytes: number, bytesMax: number) {
  return plainText(
    413,
    `Request body(${bytes} bytes) too large, max size: ${bytesMax} bytes. See limits.txn-size.`,
  );
}
