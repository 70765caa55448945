import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isHostLabel } from "../base/addr/index.ts";
import { nodeNameInFabric } from "../features/index.ts";
import { clustersOption, nodeClusterOption } from "./kubernetes-options.ts";

test("a server has several clusters, each with its own account or the common one", () => {
  const flags = { kubernetes: ["a", "b=/etc/b=1.conf"], kubernetesAccount: ["b=net/agent", "heddle/node"] };
  expect(clustersOption(flags).clusters).toMatchObject([
    { name: "a", kubeconfig: undefined, account: { namespace: "heddle", name: "node" } },
    { name: "b", kubeconfig: "/etc/b=1.conf", account: { namespace: "net", name: "agent" } },
  ]);
});

test.each([
  [{ kubernetes: ["/etc/kubeconfig"] }, "expected NAME or NAME=KUBECONFIG"],
  [{ kubernetes: ["Prod"] }, "lower-case letters"],
  [{ kubernetes: ["prod="] }, "expected NAME"],
  [{ kubernetes: ["a", "a=file"] }, "used twice"],
  [{ kubernetes: ["a"], kubernetesAccount: ["agent"] }, "expected NAMESPACE/NAME"],
  [{ kubernetes: ["a"], kubernetesAccount: ["b=net/agent"] }, "no such cluster"],
])("refuses %j", (flags, message) => {
  expect(() => clustersOption(flags)).toThrow(message);
});

test("an agent has one cluster, and `up` is a node of its first one unless it says otherwise", () => {
  const flags = { kubernetes: ["a", "b"], node: "n1.example.org" };
  expect(() => nodeClusterOption(flags, "agent")).toThrow("a node belongs to one cluster");
  expect(nodeClusterOption(flags, "up")).toEqual({
    node: "n1-example-org",
    cluster: { name: "a", node: "n1.example.org" },
  });
  expect(nodeClusterOption({ ...flags, kubernetesNode: false }, "up")).toEqual({});
});

test("every name of a Kubernetes node gives a name in the fabric, and long names stay apart", async () => {
  const name = fc.array(fc.stringMatching(/^[a-z0-9]([a-z0-9-]{0,40}[a-z0-9])?$/), {
    minLength: 1,
    maxLength: 5,
  });
  await fc.assert(
    fc.property(name, (labels) => {
      const [first = "", second] = ["a", "b"].map((end) => nodeNameInFabric(labels.join(".") + end));
      return isHostLabel(first) && first !== second;
    }),
  );
});
