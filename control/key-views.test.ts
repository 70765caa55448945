/** The `keys/` views, from a server's registry to an agent. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { TestFabric } from "../test/control/fabric.ts";
import { overflowKey } from "./index.ts";

let fabric: TestFabric;
beforeEach(() => {
  fabric = new TestFabric();
});
afterEach(() => fabric.close());

async function opened(path: string, limits = {}) {
  const server = await fabric.server({ limits });
  const agent = fabric.agent([server.address]);
  const view = agent.client.subscribe(`keys/${path}`);
  await view.whenReady();
  const put = (key: string, value: string) => server.writer.kvPut(key, Buffer.from(value));
  const holds = (expected: Readonly<Record<string, unknown>>) =>
    vi.waitFor(() => expect(Object.fromEntries(view.items)).toEqual(expected));
  return { server, view, put, holds };
}

test("contain a key and the keys below it, no siblings, and follow changes", async () => {
  const { server, put, holds } = await opened("skydns/b");
  await put("skydns/b/c/d", "1");
  await put("skydns/b", "2");
  await put("skydns/bc", "beside");
  await put("skydns", "above");
  await holds({ "skydns/b": { value: "2" }, "skydns/b/c/d": { value: "1" } });
  await put("skydns/b/c/d", "3");
  await server.writer.kvDelete("skydns/b");
  await holds({ "skydns/b/c/d": { value: "3" } });
  await server.writer.kvDeleteTree("skydns/");
  await holds({});
});

test("report too many keys instead of a partial list, until there are few enough", async () => {
  const { server, put, holds } = await opened("skydns", { viewKeysMax: 2 });
  for (const key of ["skydns/1", "skydns/2", "skydns/3"]) await put(key, "x");
  await holds({ [overflowKey]: {} });
  await server.writer.kvDelete("skydns/2");
  await holds({ "skydns/1": { value: "x" }, "skydns/3": { value: "x" } });
});

test("omit a value that is too large", async () => {
  const { put, holds } = await opened("skydns", { viewKeyBytesMax: 4 });
  await put("skydns/large", "12345");
  await put("skydns/small", "1234");
  await holds({ "skydns/small": { value: "1234" } });
});

test.each(["secret", "skydns2", "app/skydns", "/skydns"])(
  "do not exist for %s, which no naming scheme reads",
  async (path) => {
    await expect(opened(path)).rejects.toMatchObject({ code: "CONTROL_VIEW_UNKNOWN" });
  },
);
