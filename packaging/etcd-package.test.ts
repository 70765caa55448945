import { expect, test } from "vitest";
import { pinnedEtcd } from "./etcd-package.ts";

test("pinnedEtcd() reads a release of etcd 3.6 or later from go.mod", () => {
  expect(pinnedEtcd()).toMatch(/^3\.(?:[6-9]|\d\d)\.\d+$/);
});
