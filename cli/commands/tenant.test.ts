/** The commands that treat tenants specially, against the API of a server. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { tenantFabric } from "../../test/fixtures/tenant-fabric.ts";
import { show } from "./service-show.ts";
import { remove } from "./tenant.ts";

async function open(holder: "root" | "physics") {
  const fabric = await tenantFabric();
  const server = createServer(({ method = "", url = "" }, response) => {
    void fabric
      .call(fabric[holder], method, url)
      .then(({ status, text }) => response.writeHead(status).end(text));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  return {
    ...fabric,
    options: { http: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, runDir: "" },
  };
}

test("service show names the prefix to a tenant", async () => {
  const { options } = await open("physics");
  await expect(show("db", options)).rejects.toThrow("`heddle service show physics-db`");
  await expect(show("physics-db", options)).rejects.toThrow("`heddle service ls` lists");
});

test("tenant rm --dry-run lists running containers, and the removal refuses before it asks", async () => {
  const { addresses, options } = await open("root");
  const container = { node: "n1", addresses: ["10.60.0.2"], container: { name: "db" } };
  vi.spyOn(addresses, "containers").mockResolvedValue({ containers: [container], unobserved: [] } as never);
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const refusal = "network physics has 1 container: db on n1; remove the containers first";
  await remove("physics", { ...options, dryRun: true });
  expect(write.mock.calls.join()).toMatch(
    new RegExp(`1 network: physics[^]*1 container: db on n1[^]*${refusal}`),
  );
  await expect(remove("physics", options)).rejects.toThrow(refusal);
});
