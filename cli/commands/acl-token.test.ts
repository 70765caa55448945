import { expect, onTestFinished, test, vi } from "vitest";
import { listen } from "../../test/fixtures/api.ts";
import { list } from "./acl-token.ts";

const policy = { ID: "1", Name: "admin" };
const tokens = [
  { AccessorID: "root", Policies: [policy] },
  { AccessorID: "web", Policies: [], ServiceIdentities: [{ ServiceName: "web" }] },
];

test.each([
  [{}, tokens],
  [{ policy: "admin" }, [tokens[0]]],
  [{ serviceIdentity: "web" }, [tokens[1]]],
  [{ serviceIdentity: "db" }, []],
  [{ authMethod: "jwt" }, []],
])("list() applies the filter %j that an older server ignores", async (filter, expected) => {
  const { port } = await listen(async ({ target }) => ({
    status: 200,
    headers: {},
    body: JSON.stringify(target.includes("/policy/") ? policy : tokens),
  }));
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await list({ runDir: "/nonexistent", http: `http://127.0.0.1:${port}`, json: true, ...filter });
  expect(JSON.parse(String(write.mock.lastCall?.[0]))).toEqual(expected);
});
