/** The server's part behind `heddle upgrade finish`, with the row `upgrade`. Other parts add their hook `migrations`. */
import { problemRows } from "../../api/index.ts";
import { levelOf } from "../../control/index.ts";
import {
  labelOf,
  levelPart,
  registryPart,
  serverPart,
  serverWatchPart,
  storePart,
} from "../../daemon/server/index.ts";
import { type Host, oldHosts, upgradeProblems } from "./old-hosts.ts";

export const upgradePart = serverPart({
  name: "upgrade",
  needs: { storage: storePart, catalog: registryPart, level: levelPart, watch: serverWatchPart },
  open({ options: { dataDir }, parts }, { storage: { store }, catalog: { registry }, level, watch }) {
    const migrations = parts.earlier("migrations").flat();
    const servers = () =>
      watch.roster.list().map(
        (server, _, all): Host => ({
          role: "server",
          name: labelOf(server, all),
          version: server.version,
          isRunning: server.state !== "missing",
        }),
      );
    const nodes = () =>
      registry
        .nodes()
        .flatMap(({ name, fabric }): Host | [] =>
          fabric
            ? { role: "node", name, version: fabric.release?.version ?? "", isRunning: registry.isLive(name) }
            : [],
        );
    const hosts = () => [...servers(), ...nodes()];
    return {
      async operations(isOwnSocket) {
        const [{ upgradeOperations }, { upgradeBackend }] = await Promise.all([
          import("./routes.ts"),
          import("./finish.ts"),
        ]);
        return upgradeOperations(
          upgradeBackend({ level, store, registry, hosts, migrations, dataDir }),
          isOwnSocket,
        );
      },
      status() {
        const { state } = level;
        const refused = [
          ...servers().filter(({ version, isRunning }) => isRunning && levelOf(version) < level.current),
          ...level
            .refused()
            .filter(({ name }) => !registry.isLive(name))
            .map(({ name, version }): Host => ({ role: "node", name, version, isRunning: true })),
        ];
        const old = state === "unfinished" ? [...oldHosts(hosts()), ...refused] : [];
        return problemRows("upgrade", upgradeProblems(state, old, refused));
      },
    };
  },
});
