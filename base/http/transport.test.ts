import { createServer, type RequestListener } from "node:http";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { listen } from "../../test/fixtures/listen.ts";
import { connectionPool, HttpTimeout, readBody, sendRequest } from "./transport.ts";

const serve = async (answer: RequestListener) => `http://127.0.0.1:${await listen(createServer(answer))}`;

test("a request sends a text or a stream, and a given path replaces that of the URL", async () => {
  const url = `${await serve((request, response) => request.pipe(response.setHeader("path", request.url ?? "")))}/a?b`;
  const text = await sendRequest({ url, method: "PUT", body: "text" });
  expect([text.headers["path"], String(await readBody(text))]).toEqual(["/a?b", "text"]);
  const stream = await sendRequest({ url, path: "/c", method: "PUT", body: Readable.from(["1", "2"]) });
  expect([stream.headers["path"], String(await readBody(stream))]).toEqual(["/c", "12"]);
});

test("the time limits end a request without a response", async () => {
  const url = await serve(() => undefined);
  await expect(sendRequest({ url, timeoutMs: 5 })).rejects.toThrow(HttpTimeout);
  await expect(sendRequest({ url, silenceMs: 5 })).rejects.toThrow(HttpTimeout);
});

test("the time limit also ends a response that never ends", async () => {
  const url = await serve((_, response) => response.write("start"));
  await expect(sendRequest({ url, timeoutMs: 200 }).then(readBody)).rejects.toThrow(HttpTimeout);
});

test("a pool reuses its connection, and a redirect is not followed", async () => {
  const url = await serve(({ socket }, response) =>
    response.writeHead(302, { location: "/" }).end(`${socket.remotePort}`),
  );
  const agent = connectionPool(false, { maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const port = async () => String(await readBody(await sendRequest({ url, agent })));
  expect(await port()).toBe(await port());
});
