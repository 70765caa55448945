import { expect, test } from "vitest";
import { checkCapabilities } from "./capabilities.ts";

const check = (uid: number, mask: string, alternative?: string) => () =>
  checkCapabilities("start", alternative, `Uid:\t${uid}\t${uid}\t${uid}\t${uid}\nCapEff:\t${mask}\n`);

test("checkCapabilities() tells a user to become root, and what works without that", () => {
  expect(check(1000, "1000", "a server runs")).toThrow(
    "start: this user lacks CAP_SYS_ADMIN; run the command as root. Without these privileges, a server runs",
  );
});

test("checkCapabilities() tells root how to get the capabilities", () => {
  expect(check(0, "a80425fb")).toThrow(
    /^start: root lacks CAP_NET_ADMIN and CAP_SYS_ADMIN; grant them .*`--cap-add NET_ADMIN --cap-add SYS_ADMIN`$/,
  );
});

test.each([0, 1000])("checkCapabilities() accepts user %d with both capabilities", (uid) => {
  expect(check(uid, "201000")).not.toThrow();
});
