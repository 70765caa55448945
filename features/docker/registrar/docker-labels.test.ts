import { expect, test } from "vitest";
import { MemoryStore } from "../../../store/index.ts";
import { DockerLabels } from "./docker-labels.ts";
import type { ContainerFacts } from "./facts.ts";

const container = (endpointId: string, labels = {}) => ({ labels, attachments: [{ endpointId }, {}] });
const fail = (error: unknown) => {
  throw error;
};

test("labels are known after the first inspection, and after a restart of the agent", async () => {
  const store = new MemoryStore();
  const labels = await DockerLabels.open(store, fail);
  let changes = 0;
  labels.onChange(() => changes++);
  expect(labels.of("e1")).toBeUndefined();
  labels.learn(container("e1", { app: "web" }));
  labels.learn(container("e1", { app: "web" }));
  labels.learn(container("e2"));
  expect([labels.of("e1"), labels.of("e2"), changes]).toEqual([{ app: "web" }, {}, 2]);
  labels.forget(["e2", "unknown"]);
  const restarted = await DockerLabels.open(store, fail);
  expect(restarted.ids()).toEqual(["e1"]);
  expect(restarted.of("e1")).toEqual({ app: "web" });
});

test("the labels of a pod's members outlast a restart of the agent, and end with the members", async () => {
  const store = new MemoryStore();
  const member = { labels: { app: "db" }, networkOwner: { id: "pod" } } as unknown as ContainerFacts;
  (await DockerLabels.open(store, fail)).learnMembers("podman", [member]);
  const restarted = await DockerLabels.open(store, fail);
  restarted.learnMembers("docker", []);
  expect(restarted.membersOf("pod")).toEqual([{ app: "db" }]);
  restarted.learnMembers("podman", []);
  expect(restarted.membersOf("pod")).toBeUndefined();
});
