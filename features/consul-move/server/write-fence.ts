/** Refuses the writes to Heddle's copy of keys, sessions, tokens, queries and external nodes while Consul is their authority. */
import { unescape as percentDecode } from "node:querystring";
import { type ApiHandler, type ApiResponse, pathOf } from "../../../api/index.ts";
import type { Store } from "../../../store/index.ts";
import { refusedHeader } from "../messages.ts";
import { refusal } from "../refusals.ts";
import { type MoveRecord, parseMove, readMove, writeMove } from "./move-record.ts";

/** Not anchored, because the router accepts several spellings of a path. */
const copiedPaths = /\/v1\/(?:kv|txn|session|query|catalog|snapshot|acl|heddle\/(?:kv|history|restore))\b/;
const restorePaths = /\/v1\/(?:snapshot|heddle\/restore)\b/;

/** @param known the record as this server last saw it, which may be outdated */
export async function fenced(
  store: Store,
  known: string,
  handle: ApiHandler,
  request: Parameters<ApiHandler>[0],
): Promise<ApiResponse> {
  const path = percentDecode(pathOf(request.target));
  const isOpen = ({ stage, round }: MoveRecord) =>
    stage === "switched" || stage === "finished" || round === 0;
  if (!copiedPaths.test(path) || isOpen(parseMove(known)) || isOpen((await readMove(store)).record)) {
    const response = await handle(request);
    // A refused request, such as one without rights, has restored nothing.
    const isRefused = response.status >= 400 && response.status < 500;
    if (restorePaths.test(path) && !isRefused) await noteRestore(store);
    return response;
  }
  const error = refusal(
    "write to Heddle's copy: Consul is the authority for this data",
    "write to Consul, or first run `heddle consul switch`",
  );
  const isOwn = path.startsWith("/v1/heddle/");
  const headers = { [refusedHeader]: "refused", "Content-Type": isOwn ? "application/json" : "text/plain" };
  return { status: 409, headers, body: isOwn ? JSON.stringify(error) : error.message };
}

/** The way back must not take a restore for the clients' deletions. */
async function noteRestore(store: Store): Promise<void> {
  const stored = await readMove(store);
  if (stored.record.stage === "switched" && !stored.record.wasRestored)
    await writeMove(store, stored, { wasRestored: true });
}
