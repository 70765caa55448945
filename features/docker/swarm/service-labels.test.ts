import { expect, test } from "vitest";
import type { LabelledService } from "./engine-swarm.ts";
import { labelProblems } from "./service-labels.ts";

const networks = [
  { id: "s", name: "shop", config: "heddle-config-shop" },
  { id: "o", name: "old" },
];
const routed = { "traefik.enable": "true" };
const unrouted = ["traefik-labels-unused"];

test.each<[string, Partial<LabelledService>, string[]]>([
  ["Heddle's label", { labels: { "heddle.service": "web" } }, ["configuration-ignored"]],
  ["Traefik's labels and only Heddle's network", {}, unrouted],
  ["Traefik's labels and an overlay", { networkIds: ["s", "o"] }, []],
  ["Traefik's labels and no network", { networkIds: [] }, []],
  [
    "an overlay, but a label that chooses Heddle's network",
    { networkIds: ["s", "o"], labels: { ...routed, "traefik.swarm.network": "shop" } },
    unrouted,
  ],
  ["Traefik's labels on its containers too", { containerLabels: routed }, []],
  ["Traefik turned off", { labels: { "traefik.enable": "false" } }, []],
  [
    "a URL for Traefik",
    { labels: { ...routed, "traefik.http.services.web.loadbalancer.server.url": "http://web" } },
    [],
  ],
])("labelProblems() judges a service with %s", (_, rest, codes) => {
  const service = { name: "web", labels: routed, containerLabels: {}, networkIds: ["s"], ...rest };
  expect(labelProblems([service], networks).map(({ code }) => code)).toEqual(codes);
});
