import { expect, test } from "vitest";
import { MachineView, Tenancy, tenantLabel } from "../../../base/tenancy/index.ts";
import {
  containerServiceName,
  dottedNamesList,
  internalRecord,
  nameClaim,
  swarmServicesList,
} from "../../../registry/index.ts";
import { ownRegistrations } from "./own-registrations.ts";
import { visibleItem } from "./visible-items.ts";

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

test("a tenant's machine claims names and reads the labels of Swarm's services only in its own networks", () => {
  const networks = [
    { name: "physics", pools: [], labels: { [tenantLabel]: "physics" } },
    { name: "default", pools: [] },
  ];
  const scope = new MachineView("physics", new Tenancy(new Map(), networks));
  const services = networks.map(({ name }) =>
    nameClaim("w1", { name: "db", network: name, project: "prod" }),
  );
  const admitted = ownRegistrations(scope, { services, checks: [], full: true } as never);
  expect(admitted.services.map(({ name }) => name)).toEqual(["db.physics.docker"]);
  const isVisible = ({ name: network }: { readonly name: string }) => {
    const name = containerServiceName(swarmServicesList, network);
    const item = JSON.stringify({ service: internalRecord("m1", "1", name, {}) });
    return visibleItem(scope, ["service/", name], "m1/1", item) !== undefined;
  };
  expect(networks.map(isVisible)).toEqual([true, false]);
});
