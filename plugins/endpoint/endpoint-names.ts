/**
 * The DNS names of CNI and podman containers, as the same records that Docker's containers get.
 * They follow from the endpoints, so the agent does not store them.
 */
import { hash } from "node:crypto";
import {
  containerServiceName,
  internalRecord,
  primaryNameTag,
  type ServiceRecord,
} from "../../registry/index.ts";
import { containerName, shortId } from "./container-name.ts";
import type { AttachRequest, Endpoint } from "./endpoint.ts";

/** Maximum number of names of one container in one network. */
const namesMax = 32;
const validName = /^[a-z0-9_][a-z0-9_.-]{0,252}$/;

/** An entry of the journal never changes, and the control client knows a record by its identity. */
const known = new WeakMap<Endpoint, readonly ServiceRecord[]>();

export function nameRecords(node: string, endpoint: Endpoint): readonly ServiceRecord[] {
  if (endpoint.phase !== "attached") return [];
  const { request, addresses } = endpoint;
  const records =
    known.get(endpoint) ??
    namesOf(request).flatMap((name) =>
      addresses.map(({ ip }) =>
        internalRecord(
          node,
          `container:${hexIdOf(request)}:${ip}:${name}`,
          containerServiceName(name, request.network),
          {
            tags: name === containerName(request).toLowerCase() ? [primaryNameTag] : [],
            address: ip,
          },
        ),
      ),
    );
  known.set(endpoint, records);
  return records;
}

/** Returns true if the container gets a name of its own, and not only aliases. */
export function hasOwnName(request: AttachRequest): boolean {
  return namesOf(request).includes(containerName(request).toLowerCase());
}

/** Pods and Nomad's allocations get only their aliases, because their runtimes have names of their own. */
function namesOf(request: AttachRequest): readonly string[] {
  const { containerId, labels = {}, aliases = [] } = request;
  const name = containerName(request);
  const isNamed = name === labels["K8S_POD_NAME"] || name === labels["NERDCTL_CNI_DHCP_HOSTNAME"];
  const names = [...(isNamed ? [name, shortId(containerId)] : []), ...aliases].map((each) =>
    each.toLowerCase(),
  );
  return [...new Set(names)].filter((each) => validName.test(each)).slice(0, namesMax);
}

function hexIdOf({ containerId }: AttachRequest): string {
  const id = shortId(containerId);
  return /^[0-9a-f]{12}$/.test(id) ? id : hash("sha256", containerId).slice(0, 12);
}
