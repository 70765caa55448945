/**
 * Sends equal blocking queries for a key, each on a connection of its own, and prints the statuses that occur:
 *
 *   node test/lab/key-watchers.ts KEY TOKEN COUNT
 */
import { once } from "node:events";
import { get } from "node:http";

const [key, token = "", count] = process.argv.slice(2);
const url = `http://127.0.0.1:8500/v1/kv/${key}`;
const headers = { "X-Consul-Token": token };
await fetch(url, { method: "PUT", headers, body: "value" });
const index = (await fetch(url, { headers })).headers.get("x-consul-index");
const statuses = [];
for (let sent = 0; sent < Number(count); sent++) {
  const request = get(`${url}?index=${index}&wait=5m`, { headers, agent: false });
  statuses.push(once(request, "response").then(([response]) => response.resume().statusCode));
  await once(request, "finish");
}
await fetch(url, { headers });
process.stdout.write("waiting\n");
process.stdout.write(`${[...new Set(await Promise.all(statuses))].join(" ")}\n`);
