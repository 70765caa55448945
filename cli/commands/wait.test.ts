import { expect, test } from "vitest";
import { listen } from "../../test/fixtures/api.ts";
import { wait } from "./wait.ts";

test("wait() without a server names the timeout as it was given, and where to look", async () => {
  const { port } = await listen(async ({ target }) => ({
    status: 503,
    headers: {},
    body: JSON.stringify({ code: "CONTROL_UNAVAILABLE", message: `forward GET ${target}: no server` }),
  }));
  await expect(
    wait({ runDir: "/nonexistent", http: `http://127.0.0.1:${port}`, timeout: "1s" }),
  ).rejects.toMatchObject({
    code: "CONTROL_UNAVAILABLE",
    message: expect.stringMatching(/no server has answered within 1(\.0)? ?s; `heddle status` says why$/),
  });
});
