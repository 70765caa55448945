import { expect, test } from "vitest";
import { TenantTurns, tenantTurnLimits } from "./tenant-turns.ts";

test("a tenant that fills the queue runs one request at a time, and does not delay another tenant", async () => {
  const turns = new TenantTurns();
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  let started = 0;
  const flood = () =>
    turns.run("physics", () => {
      started++;
      return ended;
    });
  const waiting = Array.from({ length: tenantTurnLimits.tenantRequestsMax }, flood);
  await expect(flood()).rejects.toMatchObject({ code: "API_LIMIT" });
  expect(await turns.run("genomics", async () => started)).toBe(1);
  end();
  await Promise.all(waiting);
  expect(started).toBe(waiting.length);
});
