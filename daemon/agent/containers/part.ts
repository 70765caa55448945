/** The part that knows the containers of this node by their names. */
import { agentPart } from "../agent-part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { journalPart } from "../node/part.ts";
import { ContainerNames } from "./container-names.ts";

export const containerNamesPart = agentPart({
  name: "container names",
  needs: { journal: journalPart, dataplane: dataplanePart },
  async open({ log }, { journal, dataplane: { ipam, endpoints } }) {
    const onFailure = (error: unknown) => log.warn({ error }, "store the name of a container");
    return { value: await ContainerNames.open({ journal, ipam, endpoints, onFailure }) };
  },
});
