import { expect, test } from "vitest";
import { forgottenText, listText } from "./servers.ts";

const rest = { store: "replicated", hasQuorum: true, lossesSurvived: 0 } as const;

test("listText() shows a server behind NAT at the address of its member", () => {
  const etcd = { address: "203.0.113.10", state: "answering" } as const;
  const server = { id: "1", name: "s1", address: "172.31.0.10:8502", isLeader: true, etcd };
  const text = listText({ ...rest, servers: [{ ...server, state: "present", role: "voter" }], problems: [] });
  expect(text).toMatch(/s1 +203\.0\.113\.10:8502 +voter/);
});

test("forgottenText() names the steps that fit the store", () => {
  const textOf = (fields: object) => forgottenText("s3", { ...rest, servers: [], problems: [], ...fields });
  expect(textOf({})).toMatch(/^removed s3 .* from etcd.*heddle node forget.*heddle token create/s);
  expect(textOf({ lossesSurvived: 1 })).not.toContain("token create");
  expect(textOf({ store: "external" })).toContain("remove it from --server");
  expect(forgottenText("s3", undefined)).toContain("remove it from --server");
});
