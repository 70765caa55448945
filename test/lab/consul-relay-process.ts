/**
 * The process of a `ConsulRelay`. It prints `stalled` for each request that it holds back.
 *
 *   nsenter --net=… node test/lab/consul-relay-process.ts PORT RULE_FILE API_SOCKET NODE
 */
import { readFileSync } from "node:fs";
import { createServer, get, type IncomingMessage, request, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { StallRule } from "./consul-relay.ts";

const [port = "", ruleFile = "", socketPath = "", node = ""] = process.argv.slice(2);
const lookEveryMs = 10;
/** The text of the rule whose request `after` has passed. */
let armed = "";

const ruleText = () => readFileSync(ruleFile, "utf8");

function readOrder(): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const path = `/v1/heddle/consul/order?node=${node}`;
    get({ socketPath, path, agent: false }, (response) => resolve(json(response))).on("error", reject);
  });
}

async function stall(target: string): Promise<void> {
  const text = ruleText();
  if (text === "") return;
  const { path, after, order = {} }: StallRule = JSON.parse(text);
  const [asked] = target.split("?");
  if (asked === after) armed = text;
  if (asked !== path || (after && armed !== text)) return;
  const current = Object(await readOrder().catch(() => undefined));
  if (!Object.entries(order).every(([key, value]) => current[key] === value)) return;
  process.stdout.write("stalled\n");
  while (ruleText() === text) await sleep(lookEveryMs);
}

async function relay(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
  const { method, url: path = "", headers, socket } = incoming;
  await stall(path);
  if (socket.destroyed) return;
  // The redirect lets only Heddle's source addresses pass.
  const options = { port: 8500, host: "127.0.0.1", localAddress: socket.remoteAddress, agent: false };
  const passed = request({ ...options, method, path, headers }, (response) => {
    const { connection, ...kept } = response.headers;
    response.on("error", () => socket.destroy()).pipe(outgoing.writeHead(response.statusCode ?? 500, kept));
  });
  incoming.pipe(passed.on("error", () => socket.destroy()));
}

createServer({ keepAliveTimeout: 0 }, (incoming, outgoing) => void relay(incoming, outgoing)).listen(
  Number(port),
  "127.0.0.1",
  () => process.stdout.write("listening\n"),
);
