import { expect, test } from "vitest";
import { containerAddress, type JsonClient } from "./container-address.ts";

const on = (node: string, name: string, ...addresses: string[]) => ({ node, addresses, container: { name } });
const containers = [
  on("h1", "shop/web-0", "fd50::2", "10.50.0.2"),
  on("h1", "shop/db-0", "10.50.0.3"),
  on("h2", "shop/db-0", "10.60.0.3"),
];
const find = (name: string, unobserved: readonly object[] = []) =>
  containerAddress({ json: (async () => ({ containers, unobserved })) as JsonClient["json"] }, name);

test("containerAddress() returns the IPv4 address of a pod", async () => {
  expect(await find("shop/web-0")).toBe("10.50.0.2");
});

test("containerAddress() lists the addresses if two clusters have a pod of the name", async () => {
  await expect(find("shop/db-0")).rejects.toThrow("(10.50.0.3 on h1, 10.60.0.3 on h2); use an address");
});

test("containerAddress() says when a node that may have the name was not observed", async () => {
  await expect(find("web-0", [{ node: "h3" }])).rejects.toMatchObject({
    code: "CLI_NOT_FOUND",
    message: expect.stringContaining("1 node was not observed"),
  });
});
