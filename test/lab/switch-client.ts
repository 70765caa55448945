/**
 * A writer and a lock contender on one host's port 8500, for `SwitchClients`. Both go on after any error, and append what was
 * acknowledged to a file, one `ClientEvent` per line.
 *
 *   nsenter --net=… node test/lab/switch-client.ts NAME PREFIX_FILE EVENT_FILE
 */
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClientEvent } from "./switch-clients.ts";

const [name = "", prefixFile = "", eventFile = ""] = process.argv.slice(2);
const headers = { "x-consul-token": process.env["CONSUL_HTTP_TOKEN"] ?? "" };
/** A hold may last half of this. */
const ttlMs = 20_000;
const pauseMs = 150;

/** All network namespaces share this clock. */
const nowMs = () => Number(process.hrtime.bigint() / 1000n) / 1000;
const currentPrefix = () => readFileSync(prefixFile, "utf8");
const record = (event: ClientEvent) => appendFileSync(eventFile, `${JSON.stringify(event)}\n`);

/** Returns the status 0 if no response arrives. */
async function put(path: string, body = ""): Promise<{ status: number; text: string }> {
  try {
    const response = await fetch(`http://127.0.0.1:8500/v1/${path}`, { method: "PUT", headers, body });
    return { status: response.status, text: (await response.text()).trim() };
  } catch {
    return { status: 0, text: "" };
  }
}

let writes = 0;

async function write(prefix: string): Promise<void> {
  const key = `${prefix}/keys/${name}-${writes++}`;
  const sentMs = nowMs();
  if ((await put(`kv/${key}`, key)).text === "true") record({ kind: "write", prefix, sentMs, key });
}

/** Contends until the session has ended, or a release has no clear result. Such a release could still end a later tenure. */
async function contend(session: string): Promise<void> {
  for (; ; await sleep(pauseMs)) {
    const prefix = currentPrefix();
    const sentMs = nowMs();
    const { status } = await put(`session/renew/${session}`);
    if (status === 404) return;
    if (status !== 200) continue;
    const { text } = await put(`kv/${prefix}/lock?acquire=${session}`, name);
    if (text === "false") record({ kind: "refusal", prefix, sentMs });
    if (text !== "true") continue;
    const fromMs = nowMs();
    // This write waits during a hold, so most tenures span one.
    await sleep(pauseMs);
    await write(prefix);
    await sleep(pauseMs);
    record({ kind: "tenure", prefix, sentMs, fromMs, untilMs: Math.min(nowMs(), sentMs + ttlMs) });
    if ((await put(`kv/${prefix}/lock?release=${session}`)).text !== "true") return;
  }
}

async function keepContending(): Promise<never> {
  const spec = JSON.stringify({ Name: name, TTL: `${ttlMs}ms`, LockDelay: "1s", Checks: [], NodeChecks: [] });
  for (; ; await sleep(pauseMs)) {
    const { status, text } = await put("session/create", spec);
    if (status !== 200) continue;
    const { ID } = JSON.parse(text);
    await contend(ID);
    while ((await put(`session/destroy/${ID}`)).status !== 200) await sleep(pauseMs);
  }
}

async function keepWriting(): Promise<never> {
  for (; ; await sleep(pauseMs)) await write(currentPrefix());
}

await Promise.all([keepContending(), keepWriting()]);
