import { expect, test } from "vitest";
import { noteLimited } from "../../../base/queue/index.ts";
import { Rights, unknownSecret } from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { limitedClientsRows } from "./limited-clients.ts";

test("names each limited client once, and a token never by its secret", async () => {
  const clock = new ManualClock();
  const rightsOf = (secret: string) => {
    if (secret !== "known") throw unknownSecret();
    return new Rights({ accessor: "1234", defaultAccess: "deny", rules: [] });
  };
  expect(await limitedClientsRows(clock, rightsOf)).toEqual([]);
  for (const client of ["token known", "token abc", "10.0.0.1"]) noteLimited(clock, "writes")(client);
  noteLimited(clock, "logins")("10.0.0.1");
  const [row] = await limitedClientsRows(clock, rightsOf);
  expect(row?.problems?.map(({ summary }) => summary)).toEqual([
    "10.0.0.1 exceeds its share of writes and of logins, so some are refused",
    "the token with SHA-256 ba7816bf… exceeds its share of writes, so some are refused",
    "token 1234 exceeds its share of writes, so some are refused",
  ]);
});
