/** Lists what the finish of the upgrade changes for the containers of this node. */
import type { Dataplane } from "../../../daemon/agent/index.ts";
import { containerName, loadInstalledLists } from "../../../plugins/index.ts";
import type { RuntimeChanges } from "../question.ts";

interface Sources {
  readonly dataplane: Dataplane;
  readonly cni: { readonly tolerated: ReadonlySet<string> };
}

export async function answerChanges({ dataplane, cni }: Sources): Promise<string> {
  const { flawsOfLists } = await loadInstalledLists();
  const requests = dataplane.endpoints.list().map(({ request }) => request);
  return JSON.stringify({
    lists: [...cni.tolerated, ...(await flawsOfLists(dataplane.networks))],
    ownDns: requests.filter(({ podman }) => podman?.ownDns).map(containerName),
  } satisfies RuntimeChanges);
}
