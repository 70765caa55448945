import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { collectDefects } from "../../test/fakes/defects.ts";
import { guardServer } from "./index.ts";

async function listening(server: Server): Promise<(request: string) => Promise<string>> {
  await once(guardServer("answer", server).listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return (request) => text(connect(port, "127.0.0.1").end(request)).catch(() => "");
}

test("a defect in a listener of a connection closes only that connection", async () => {
  const defects = collectDefects();
  const ask = await listening(
    createServer((socket) => socket.on("data", (data) => socket.end(`${JSON.parse(`${data}`) + 1}`))),
  );
  expect([await ask("{"), await ask("1")]).toEqual(["", "2"]);
  expect(defects).toEqual([{ action: "answer", error: expect.any(SyntaxError), isUnfinished: false }]);
});

test("a defect in the handler of an HTTP request closes its connection", async () => {
  const defects = collectDefects();
  const ask = await listening(createHttpServer(({ url = "" }, response) => response.end(decodeURI(url))));
  expect(await ask("GET /% HTTP/1.0\r\n\r\n")).toBe("");
  expect(await ask("GET /a HTTP/1.0\r\n\r\n")).toMatch(/\/a$/);
  expect(defects).toHaveLength(1);
});

test("an error of the server that has no listener does not end the process", async () => {
  const defects = collectDefects();
  const server = createServer((socket) => socket.end("ok"));
  const ask = await listening(server);
  server.emit("error", new Error("accept ENOBUFS"));
  expect(await ask("")).toBe("ok");
  expect(defects).toHaveLength(1);
});
