/** Mesos-DNS's naming scheme and its HTTP API, answered from the catalog. */
import type { NamingSchemeFactory } from "../naming/naming-scheme.ts";
import { MesosNaming } from "./mesos-naming.ts";

export { MesosDirectory, type MesosDirectoryOptions } from "./mesos-directory.ts";

export const mesosNaming: NamingSchemeFactory = {
  defaultDomain: "mesos",
  create: (domain, servers) => new MesosNaming(domain, servers),
};
