/**
 * Holds a lock through the host's HTTP port as Consul's Go client does without retries: the first error of its blocking
 * query ends the lock. Prints `held`, and then `kept` when the key gets a value, or the reason why the lock is lost.
 *
 *   nsenter --net=… node test/lab/lock-holder.ts KEY TOKEN
 */
const [key = "", token = ""] = process.argv.slice(2);

async function call(method: string, path: string, body?: string): Promise<Response> {
  const headers = { "x-consul-token": token };
  const response = await fetch(`http://127.0.0.1:8500/v1/${path}`, {
    method,
    headers,
    ...(body && { body }),
  });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return response;
}

const { ID: session } = (await (await call("PUT", "session/create", "{}")).json()) as { ID: string };
await call("PUT", `kv/${key}?acquire=${session}`);
process.stdout.write("held\n");
try {
  for (let index = "0", value: unknown; !value;) {
    const response = await call("GET", `kv/${key}?consistent&index=${index}`);
    const [entry] = (await response.json()) as { Session?: string; Value?: string }[];
    if (entry?.Session !== session) throw new Error("the key has no session");
    index = response.headers.get("x-consul-index") ?? "0";
    value = entry.Value;
  }
  process.stdout.write("kept\n");
} catch (error) {
  process.stdout.write(`lost: ${error} ${(error as Error).cause ?? ""}\n`);
}
