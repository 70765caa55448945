/**
 * Keeps a writer, a blocking query, an event stream, a lock and a query of another datacenter busy at the host's HTTP port.
 * Nothing is retried. Prints `ok KIND` for each success, and `failed KIND: …` for the first failure of each kind.
 *
 *   nsenter --net=… node test/lab/ageing/steady-client.ts PREFIX TOKEN [DATACENTER]
 */
import { setTimeout as sleep } from "node:timers/promises";

const [prefix = "", token = "", datacenter] = process.argv.slice(2);

async function call(method: string, path: string, body?: string): Promise<Response> {
  const headers = token ? { "x-consul-token": token } : {};
  const response = await fetch(`http://127.0.0.1:8500/v1/${path}`, {
    method,
    headers,
    ...(body && { body }),
  });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return response;
}

async function keep(kind: string, step: () => Promise<unknown>): Promise<void> {
  try {
    for (;;) {
      await step();
      process.stdout.write(`ok ${kind}\n`);
    }
  } catch (error) {
    process.stdout.write(`failed ${kind}: ${error} ${(error as Error).cause ?? ""}\n`);
  }
}

/** Returns a function that waits for the next answer of a blocking query. */
function blocking(path: string): () => Promise<string> {
  let index = "0";
  return async () => {
    const response = await call("GET", `${path}&wait=10s&index=${index}`);
    index = response.headers.get("x-consul-index") ?? "0";
    return response.text();
  };
}

const { ID: session } = (await (await call("PUT", "session/create", '{"TTL":"60s"}')).json()) as {
  ID: string;
};
await call("PUT", `kv/${prefix}/lock?acquire=${session}`);
// Too long for a batch, so that the agent collects it by a call of its own.
await call("PUT", `kv/${prefix}/long`, "x".repeat(200_000));
await call("PUT", `kv/${prefix}/busy`, "0");
const events = (await call("GET", `heddle/watch/kv/${prefix}/busy`)).body?.getReader();
const lock = blocking(`kv/${prefix}/lock?consistent`);

void keep("write", async () => {
  await (await call("PUT", `kv/${prefix}/busy`, `${Math.random()}`)).text();
  await sleep(100);
});
void keep("read", async () => {
  await (await call("GET", `kv/${prefix}/long`)).text();
  await sleep(500);
});
void keep("query", blocking(`kv/${prefix}/busy?raw`));
void keep("event", async () => {
  if ((await events?.read())?.done !== false) throw new Error("the stream has ended");
});
void keep("lock", async () => {
  if (!(await lock()).includes(session)) throw new Error("the key has no session");
  await (await call("PUT", `session/renew/${session}`)).text();
});
// Without `stale`, the query would fail whenever a busy machine delays the link by two seconds.
if (datacenter) void keep("link", blocking(`health/service/web?stale&dc=${datacenter}`));
