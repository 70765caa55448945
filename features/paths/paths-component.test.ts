import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import type { PathObservation } from "./monitor/index.ts";
import { pathsComponent } from "./paths-component.ts";

const remote = { name: "s3", underlay: [parseIp("192.0.2.3")], vxlanPort: 4789 };
const silent = {
  state: "failing",
  hasRoute: true,
  path: { backend: "vxlan", family: 4, remote, ends: { network: "default" } },
  fault: { cause: "silent", sinceMs: 0 },
} as unknown as PathObservation;

test("a silent path blames the firewall only while a server says that the node runs", () => {
  const summary = (lacksServer: boolean) => pathsComponent([silent], () => false, { lacksServer }).summary;
  expect(summary(false)).toContain("is silent; let UDP 4789 pass");
  expect(summary(true)).toContain("is silent; start s3 if it is down; if it runs, let UDP 4789 pass");
});
