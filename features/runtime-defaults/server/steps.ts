/** Describes what the finish changes for the containers of all nodes, and how to keep each as it is. */
import { parseJson, someOf } from "../../../base/text/index.ts";
import type { Reply } from "../../../daemon/server/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import { changesAnswer, changesQuestion, type RuntimeChanges } from "../question.ts";

const shownPerNodeMax = 20;

const sentences: Readonly<Record<keyof RuntimeChanges, string>> = {
  lists: "Refuse new containers of these CNI lists. Correct the lists first:",
  ownDns:
    "Give these containers of podman their `--dns` servers instead of Heddle's names, from their next start. To keep the names, first recreate them without `--dns`:",
  images:
    "Stop admitting these containers to policies by labels that they have from their images; for podman, the list may also name others, which change at their next start if at all. To keep their access, first recreate them with the label `heddle.from-image=true`:",
  members:
    "Put these pods and containers under the policies that select a container which shares their address. To keep one as it is, first recreate that container without the selected label:",
  services:
    "Let policies select the tasks of these Swarm services by their `deploy.labels`. To keep one as it is, first remove the selected label with `docker service update --label-rm`:",
};

/** The step of the closed defaults names the nodes that do not answer. */
export async function runtimeSteps(
  registry: Pick<RegistryReads, "nodes">,
  questions: { ask(nodes: readonly string[], json: string): Promise<ReadonlyMap<string, Reply>> },
): Promise<string[]> {
  const nodes = registry.nodes().flatMap(({ name, fabric }) => (fabric ? name : []));
  const answers = [...(await questions.ask(nodes, JSON.stringify(changesQuestion)))].map(([node, reply]) => ({
    node,
    changes: "json" in reply ? changesAnswer.safeParse(parseJson(reply.json)).data : undefined,
  }));
  return changesAnswer.keyof().options.flatMap((kind) => {
    const lines = answers.flatMap(({ node, changes }) =>
      changes?.[kind].length ? `  on ${node}: ${someOf([...new Set(changes[kind])], shownPerNodeMax)}` : [],
    );
    return lines.length > 0 ? [sentences[kind], ...lines].join("\n") : [];
  });
}
