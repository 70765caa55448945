import { expect, test } from "vitest";
import { forgottenText } from "./servers.ts";

const rest = { store: "replicated", hasQuorum: true, lossesSurvived: 0 } as const;

test("forgottenText() names the steps that fit the store", () => {
  const textOf = (fields: object) => forgottenText("s3", { ...rest, servers: [], problems: [], ...fields });
  expect(textOf({})).toMatch(/^removed s3 .* from etcd.*heddle node forget.*heddle token create/s);
  expect(textOf({ lossesSurvived: 1 })).not.toContain("token create");
  expect(textOf({ store: "external" })).toContain("remove it from --server");
  expect(forgottenText("s3", undefined)).toContain("remove it from --server");
});
