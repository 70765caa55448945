import { expect, test } from "vitest";
import type { KernelOperation } from "../../kernel/index.ts";
import { refusal } from "../../kernel/refusal.ts";
import { relaxConntrack } from "./conntrack-settings.ts";

test("relaxConntrack() changes no setting if the kernel refuses one", async () => {
  const hosts = {
    nf_conntrack_tcp_be_liberal: "0",
    nf_conntrack_tcp_ignore_invalid_rst: "0",
    nf_conntrack_tcp_timeout_unacknowledged: "300",
    nf_conntrack_tcp_timeout_established: "432000",
  };
  const current = new Map(Object.entries(hosts));
  const kernel = {
    sysctl: async ([, name = ""]: readonly string[]) => current.get(name) ?? "",
    apply: async (operations: readonly KernelOperation[]) =>
      operations.map((operation) => {
        const { path, value } = operation as Extract<KernelOperation, { op: "sysctl.put" }>;
        const name = path[1] ?? "";
        if (name.endsWith("_rst")) return refusal(name, "EROFS");
        current.set(name, value);
        return undefined;
      }),
  };
  await expect(relaxConntrack(kernel, { load: () => ({}), save() {} })).rejects.toThrow("EROFS");
  expect(Object.fromEntries(current)).toEqual(hosts);
});
