/** Runs in a process of its own, because the fault aborts it. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

/** Each client closes as soon as a stream is refused. The garbage is collected at several points of that turn. */
const script = `
  import { once } from "node:events";
  import { connect, createServer } from "node:http2";
  import { connect as connectTcp } from "node:net";
  import { outliveStreams } from ${JSON.stringify(import.meta.resolve("./outlive-streams.ts"))};
  const many = Object.fromEntries(Array.from({ length: 200 }, (_, n) => ["x-" + n, "y"]));
  const server = createServer().on("session", outliveStreams);
  server.on("stream", (stream) => {
    stream.on("error", () => {}).respond(many);
    stream.end("answer");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  async function call(headers) {
    const socket = connectTcp(server.address().port, "127.0.0.1").on("close", () => gc());
    await once(socket, "connect");
    const session = outliveStreams(connect("http://test", { createConnection: () => socket }));
    const stream = session.request({ ":method": "POST", ...headers }).end("call").on("error", (error) => console.log(error.message));
    await new Promise((resolve) => stream.on("end", resolve).on("close", resolve).resume());
    session.destroy();
    socket.destroy();
    gc({ type: "major", execution: "async" });
    process.nextTick(gc);
    setImmediate(() => gc());
  }
  await Promise.all(Array.from({ length: 8 }, async (_, client) => {
    for (let round = 0; round < 5; round++) await call(client < 6 ? {} : many);
  }));
  server.close();
`;

test("too many headers fail a stream, and do not abort the process", () => {
  const args = ["--expose-gc", "--input-type=module", "--eval", script];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8", timeout: 25_000 });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  expect(stdout.match(/ENHANCE_YOUR_CALM/g)).toHaveLength(40);
});
