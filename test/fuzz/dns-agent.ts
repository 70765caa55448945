/** Sends DNS messages to the running agent, and answers its forwarded queries with mutated replies. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import { frame } from "../../dns/listen/frames.ts";
import { decodeMessage } from "../../dns/wire/decode.ts";
import { encodeMessage } from "../../dns/wire/encode.ts";
import { emptyMessage } from "../../dns/wire/message.ts";
import { typeNumbers } from "../../dns/wire/numbers.ts";
import { agentHttpPort, dnsPort, upstreamPort } from "./fuzzed-fabric.ts";
import { mutate, type Random, seeded } from "./mutate.ts";

const address = "127.0.0.1";
const probeId = 0xfeed;
const retryMs = 1000;

const queryFor = (name: string, id: number) =>
  encodeMessage({
    ...emptyMessage,
    id,
    recursionDesired: true,
    questions: [{ name, type: typeNumbers.A, class: 1 }],
  });

/** Returns a function that sends one message, and resolves when the agent has answered a valid query after it. */
export async function openAgentDns(corpus: readonly Buffer[], words: readonly string[], seed: number) {
  const counts = { "replies of the agent": 0, "forwarded by the agent": 0, "connections to the agent": 0 };
  for (let n = 0; n < 62; n++) {
    const service = { Name: n < 2 ? "web" : "big", ID: `s${n}`, Address: `192.0.2.${n + 1}`, Port: 8000 + n };
    const url = `http://${address}:${agentHttpPort}/v1/agent/service/register`;
    assert((await fetch(url, { method: "PUT", body: JSON.stringify(service) })).ok);
  }
  const ofUpstream = seeded(seed);
  const upstream = createSocket("udp4").on("message", (query, from) => {
    counts["forwarded by the agent"]++;
    const reply = Buffer.from(encodeMessage({ ...decodeMessage(query), response: true }));
    upstream.send(mutate(reply, ofUpstream, corpus, words), from.port, from.address);
    // Ends the agent's wait if it has ignored the first reply.
    upstream.send(reply, from.port, from.address);
  });
  await once(upstream.bind(upstreamPort, address), "listening");
  let onProbed: (reply: Buffer) => void = () => undefined;
  const client = createSocket("udp4").on("message", (reply) => {
    if (reply.readUInt16BE(0) === probeId) onProbed(reply);
    else counts["replies of the agent"]++;
  });
  const toAgent = (bytes: Uint8Array) => client.send(bytes, dnsPort, address);
  const probe = queryFor("web.service.consul", probeId);

  async function send(bytes: Buffer, random: Random): Promise<void> {
    if (random(16) === 0) toAgent(queryFor(`n${random(2 ** 30)}.example.com`, 1));
    if (random(16) === 0) {
      const socket = connect(dnsPort, address).on("error", () => undefined);
      socket.end(random(2) === 0 ? frame(bytes) : mutate(Buffer.from(frame(bytes)), random, corpus, words));
      await new Promise((resolve) => socket.resume().once("close", resolve));
      counts["connections to the agent"]++;
    } else if (bytes.length < 2 || bytes.readUInt16BE(0) !== probeId) toAgent(bytes);
    // The agent's rate limit may drop a query. Without any answer, the watchdog ends the run.
    const retry = setInterval(toAgent, retryMs, probe);
    toAgent(probe);
    const reply = await new Promise<Buffer>((resolve) => (onProbed = resolve));
    clearInterval(retry);
    assert.equal(decodeMessage(reply).answers.length, 2, `a wrong answer after ${bytes.toString("hex")}`);
  }
  return { send, counts };
}
