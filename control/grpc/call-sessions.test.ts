import { once } from "node:events";
import { type ClientHttp2Session, connect, createServer, type ServerHttp2Stream } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import { listen } from "../../test/fixtures/listen.ts";
import { CallSessions } from "./call-sessions.ts";

async function opened() {
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => undefined).respond();
    stream.pipe(stream);
  });
  const port = await listen(server);
  const onWorn = vi.fn();
  const sessions = new CallSessions(onWorn);
  onTestFinished(() => sessions.destroy());
  const add = async (nextStreamId?: number) => {
    const session = connect(`http://127.0.0.1:${port}`);
    await once(session, "remoteSettings");
    if (nextStreamId)
      (session as ClientHttp2Session & { setNextStreamID(id: number): void }).setNextStreamID(nextStreamId);
    sessions.add(session);
    return session;
  };
  const call = (on?: ClientHttp2Session) => sessions.request({ ":method": "POST" }, on);
  return { sessions, onWorn, add, call };
}

test("new calls move to the successor of a worn session, which closes after its last call", async () => {
  const { onWorn, add, call } = await opened();
  const first = await add(2 ** 30 - 1);
  const long = call();
  expect(onWorn).not.toHaveBeenCalled();
  call()?.end().resume();
  expect(onWorn).toHaveBeenCalledOnce();
  const second = await add();
  expect(call()?.session).toBe(second);
  expect(call(first)?.end().resume().session).toBe(first);
  expect(onWorn).toHaveBeenCalledOnce();
  long?.end("still here");
  expect(String(await long?.toArray())).toBe("still here");
  await vi.waitFor(() => expect(first.destroyed).toBe(true));
  expect(second.destroyed).toBe(false);
});

test("a worn session carries calls again if its successor is lost", async () => {
  const { onWorn, add, call } = await opened();
  const first = await add(2 ** 30 + 1);
  call();
  (await add()).destroy();
  expect(call()?.session).toBe(first);
  expect(onWorn).toHaveBeenCalledTimes(2);
});

test("a session without stream ids counts as no session", async () => {
  const { sessions, add, call } = await opened();
  await add(2 ** 31 - 1);
  expect(call()?.id).toBe(2 ** 31 - 1);
  expect([sessions.current, call()]).toEqual([undefined, undefined]);
});
