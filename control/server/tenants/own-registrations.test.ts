import { expect, test } from "vitest";
import { MachineView, Tenancy, tenantLabel } from "../../../base/tenancy/index.ts";
import { containerServiceName, dottedNamesList, internalRecord } from "../../../registry/index.ts";
import { ownRegistrations } from "./own-registrations.ts";

test("a tenant's machine publishes its facts, and the dotted names of its own networks only", () => {
  const networks = [
    ...["physics", "genomics"].map((name) => ({ name, pools: [], labels: { [tenantLabel]: name } })),
    { name: "default", pools: [] },
  ];
  const scope = new MachineView("physics", new Tenancy(new Map(), networks));
  const lists = networks.map(({ name }) => containerServiceName(dottedNamesList, name));
  const services = ["addresses.hosts", "addresses.other", ...lists].map((name) =>
    internalRecord("w1", name, name, { tags: ["s3.example.org"] }),
  );
  const admitted = ownRegistrations(scope, { services, checks: [], full: true } as never);
  expect(admitted.services.map(({ name }) => name)).toEqual(["addresses.hosts", "*.physics.docker"]);
});
