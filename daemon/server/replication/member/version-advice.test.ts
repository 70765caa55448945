import { expect, test } from "vitest";
import type { MemberView } from "./cluster-view.ts";
import { versionAdvice } from "./version-advice.ts";

test.each([
  [
    ["3.4.23", "3.5.12", "3.5.37"],
    "etcd 3.4.23, 3.5.12 on s1, s2 can end TTLs early after a stall (etcd#15247)",
  ],
  [["3.4.30", undefined], "etcd 3.4.30 on s1 can end TTLs early after a stall (etcd#15247)"],
  [["3.5.37", "3.4.31"], "etcd 3.4.31 on s2 keeps all servers from etcd 3.6"],
  [["3.5.37", "3.5.16"], "etcd 3.5.16 on s2 keeps all servers from etcd 3.6"],
  [["3.5.13", "3.5.13"], undefined],
  [["3.5.37", "3.6.0"], undefined],
  [[undefined], undefined],
])("versionAdvice() for members with %j", (versions, summary) => {
  const members = versions.map((version, at) => ({ name: `s${at + 1}`, version }) as MemberView);
  expect(versionAdvice({ members })?.split(";")[0]).toBe(summary);
});
