import { expect, onTestFinished, test } from "vitest";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { ProjectClaims } from "./project-claims.ts";
import type { ContainerFacts } from "./registrar/facts.ts";

const graceMs = 30_000;
const id = "a".repeat(64);
const web = {
  id,
  name: "prod-web-1",
  labels: {
    "com.docker.compose.project": "prod",
    "com.docker.compose.depends_on": "db:service_started:false",
  },
  attachments: [
    { network: "shop", names: ["prod-web-1", "web", id.slice(0, 12), "prod-web"], addedName: "prod-web" },
  ],
} as unknown as ContainerFacts;

test("a project keeps its names through a stop and a restart of the agent, until some time after the removal", async () => {
  const clock = new ManualClock();
  const journal = new MemoryStore();
  const state = { ids: [id], createdAtMs: 1 };
  const open = async () => {
    const claims = await ProjectClaims.open({
      node: "h1",
      engine: {
        containers: async () => state.ids.map((id) => ({ id, name: id, isRunning: false, networks: [] })),
      },
      journal,
      clock,
      graceMs,
      network: () => state,
      onChange: () => undefined,
      onFailure: (error) => expect.unreachable(String(error)),
    });
    onTestFinished(() => claims.close());
    return claims;
  };
  const namesOf = (claims: ProjectClaims) =>
    [...claims.records()].map(({ name, meta }) => `${name} ${meta["heddle-project"]}`);
  const claimed = ["web.shop.docker prod", "db.shop.docker prod"];
  (await open()).learn(web);
  await clock.advance(0);
  const claims = await open();
  claims.noteRemoval();
  await clock.advance(3 * graceMs);
  expect(namesOf(claims)).toEqual(claimed);

  state.createdAtMs = 2;
  expect(namesOf(claims)).toEqual([]);
  state.createdAtMs = 1;

  state.ids = [];
  claims.noteRemoval();
  await clock.advance(graceMs - 1);
  expect(namesOf(claims)).toEqual(claimed);
  await clock.advance(1);
  expect(namesOf(claims)).toEqual([]);
  expect(namesOf(await open())).toEqual([]);
});
