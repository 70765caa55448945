/** Lists what the finish of the upgrade changes for the containers of this node. */
import type { ContainerNames, Dataplane } from "../../../daemon/agent/index.ts";
import { containerName, loadInstalledLists } from "../../../plugins/index.ts";
import { applying, type FurtherLabels, GroupIndex, type NetworkPolicy } from "../../../policy/index.ts";
import { swarmLabels } from "../../../registry/index.ts";
import type { DockerLabels } from "../../docker/registrar/docker-labels.ts";
import { publishedLabels } from "../../docker/swarm/declared-service.ts";
import { readServices, type SwarmEngine } from "../../docker/swarm/engine-swarm.ts";
import { labelsOfEndpoint } from "../../policy/agent/local-endpoints.ts";
import type { RuntimeChanges } from "../question.ts";

interface Sources {
  readonly dataplane: Dataplane;
  readonly cni: { readonly tolerated: ReadonlySet<string> };
  readonly policies: { readonly all: readonly NetworkPolicy[] };
  readonly docker: { readonly labels: DockerLabels };
  readonly engine: SwarmEngine | undefined;
  readonly names: Pick<ContainerNames, "at">;
}

export async function answerChanges(sources: Sources): Promise<string> {
  const { dataplane, cni, policies, docker, names, engine } = sources;
  const { flawsOfLists } = await loadInstalledLists();
  const attached = dataplane.endpoints.list().flatMap((each) => (each.phase === "attached" ? each : []));
  const effectOf = (candidate: Parameters<typeof applying>[1]) => {
    const groups = GroupIndex.of(policies.all).groupsOf(candidate, true);
    const judging = (["egress", "ingress"] as const).map((each) => applying(policies.all, candidate, each));
    return JSON.stringify([groups, judging.map((own) => own.map(({ name }) => name))]);
  };
  const ofSwarm = [...dataplane.view.networks.values()].filter(({ swarm }) => swarm);
  // Only a manager has the list.
  const services = engine && ofSwarm.length > 0 ? await readServices(engine).catch(() => []) : [];
  const selected = services.filter((service) => {
    const labels = { ...service.containerLabels, [swarmLabels.service]: service.name };
    const all = { ...publishedLabels(service), ...labels };
    return ofSwarm.some(
      ({ name: network }) => effectOf({ network, labels }) !== effectOf({ network, labels: all }),
    );
  });
  const containers = attached.map(({ request, addresses: [address] }) => {
    const { network, podman } = request;
    const { labels, ownLabels, memberLabels } = labelsOfEndpoint(request, docker.labels);
    const effect = (further: FurtherLabels) => effectOf({ network, labels, ...further });
    return {
      name: (address && names.at(address.ip)?.name) ?? containerName(request),
      ownDns: podman?.ownDns !== undefined,
      // The previous release has not asked podman for the labels of the image.
      images: effect({ ownLabels: ownLabels ?? (podman && request.labels) }) !== effect({}),
      members: effect({ memberLabels }) !== effect({}),
    };
  });
  const named = (kind: "ownDns" | "images" | "members") =>
    containers.flatMap((each) => (each[kind] ? each.name : []));
  return JSON.stringify({
    lists: [...cni.tolerated, ...(await flawsOfLists(dataplane.networks))],
    ownDns: named("ownDns"),
    images: named("images"),
    members: named("members"),
    services: selected.map(({ name }) => name),
  } satisfies RuntimeChanges);
}
