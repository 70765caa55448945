import { expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { unavailable } from "./unavailable.ts";

test.each([
  ["reach server s: refused; the agent retries automatically", "reach server s: refused"],
  ["keep session: no heartbeat; the agent reconnects automatically", "keep session: no heartbeat"],
  ["join: the token has expired; create a new one", "join: the token has expired; create a new one"],
])("unavailable() gives the advice once when it quotes %j", (last, quoted) => {
  expect(unavailable("claim block", new FabricError("CONTROL_UNAVAILABLE", last)).message).toBe(
    `claim block: no server is connected (${quoted}); the agent retries automatically`,
  );
});
