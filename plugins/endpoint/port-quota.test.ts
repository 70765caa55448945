import { expect, test } from "vitest";
import { assertQuota } from "../../base/tenancy/index.ts";
import { endpointRig } from "../../test/lab/endpoint-rig.ts";

test("containers that start together get exactly the quota of published ports", async () => {
  const quotas = { publishedPorts: 2 };
  const { endpoints, kernel } = await endpointRig({
    tenants: {
      ofNetwork: () => "a",
      ofAddress: () => "a",
      assertPorts: (action, name, needed) =>
        assertQuota(action, { name, createdAtMs: 0, quotas }, "publishedPorts", needed),
    },
  });
  const attach = (hostPort: number) => {
    const netns = `/run/netns/p${hostPort}`;
    kernel.addNetns(netns);
    return endpoints.attach({
      containerId: `c${hostPort}`,
      ifname: "eth0",
      network: "web",
      origin: { plugin: "cni", name: "web" },
      form: { kind: "interface", netns, ports: [{ protocol: "tcp", hostPort, port: 80 }] },
      addresses: [],
    });
  };
  const results = await Promise.allSettled([8001, 8002, 8003, 8004, 8005].map(attach));
  const codes = results.flatMap((result) => (result.status === "rejected" ? result.reason.code : []));
  expect(codes).toEqual(Array(3).fill("TENANT_QUOTA"));
});
