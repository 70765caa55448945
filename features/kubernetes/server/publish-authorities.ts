/**
 * Keeps the certificates of the fabric's authorities in a ConfigMap, so that a new node can verify the servers before it sends
 * its token. They are public; the cluster's RBAC protects them from changes.
 *
 * Always holds: the authorities of another fabric are never replaced. A server that starts on an empty or wrong store would
 * otherwise take the new nodes, and give them addresses that the old ones use.
 */
import * as z from "zod";
import type { Fault } from "../../../base/errors/index.ts";
import { fabricOfAuthorities, trustedAuthorities } from "../../../control/index.ts";
import { readShape } from "../client/objects/object.ts";
import { authorityMap } from "../cluster-access.ts";
import { DutyRunner } from "../duty-runner.ts";
import type { Duty, DutyContext } from "./duty.ts";

const mapShape = z.object({ data: z.record(z.string(), z.string()).default({}) });

export function publishAuthorities(context: DutyContext): Duty {
  const { client, account, issuer } = context;
  const { name, key } = authorityMap;
  const path = `/api/v1/namespaces/${account.namespace}/configmaps`;
  const title = `${account.namespace}/${name}`;
  let problem: Fault | undefined;
  const maps = client.watch({
    path,
    fieldSelector: `metadata.name=${name}`,
    read: (map) => ({ pem: readShape(mapShape, map).data[key] ?? "", version: map.metadata.resourceVersion }),
    onChange: () => passes.request(),
  });
  const passes = new DutyRunner("publish the fabric's authority", context, async () => {
    if (!maps.current) return "again";
    const state = await issuer.authorities.state();
    const map = maps.items.get(title);
    const pem = trustedAuthorities(state).join("\n");
    problem = undefined;
    if (!map)
      problem = {
        summary: `nodes cannot join without the ConfigMap ${title}`,
        fix: "install Heddle's manifest",
      };
    else if ((fabricOfAuthorities(map.pem) ?? state.fabric) !== state.fabric)
      problem = {
        summary: "the cluster belongs to another fabric",
        fix: `restore the store of that fabric, or remove ${key} from the ConfigMap ${title}`,
      };
    else if (map.pem !== pem)
      await client.request("PATCH", `${path}/${name}`, {
        metadata: { resourceVersion: map.version },
        data: { [key]: pem },
      });
    return "done";
  });
  const unsubscribe = issuer.authorities.onChange(() => passes.request());
  return {
    problems: () => (problem === undefined ? passes.problems() : [problem]),
    close() {
      unsubscribe();
      maps.stop();
      return passes.close();
    },
  };
}
