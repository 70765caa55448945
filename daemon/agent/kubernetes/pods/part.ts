/** The part that tells network policies which endpoint is which pod. Without `--kubernetes` it only reports that it cannot. */
import { isOfCluster } from "../../../../policy/index.ts";
import { agentPart } from "../../agent-part.ts";
import { dataplanePart } from "../../dataplane/part.ts";
import { policyPart } from "../../policy/part.ts";
import { kubernetesPart } from "../part.ts";
import { unwatchedPods } from "./unwatched-pods.ts";

export const podsPart = agentPart({
  name: "pods",
  needs: { cluster: kubernetesPart, dataplane: dataplanePart, policies: policyPart },
  async open(_context, { cluster, dataplane, policies }) {
    if (!cluster)
      return { status: () => unwatchedPods(dataplane.endpoints.list(), policies.all.some(isOfCluster)) };
    policies.followPods((await import("./watched-pods.ts")).watchedPods(cluster));
    return {};
  },
});
