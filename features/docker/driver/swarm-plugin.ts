/**
 * The managed plugin by which Swarm uses the driver, because Swarm refuses legacy plugins (moby, `validatePluginDriver`).
 *
 * Its program relays nothing. In the place of its socket it creates a symbolic link to the driver's, which the engine follows
 * outside of the plugin's container, and then waits for its end. So the plugin needs no mount, no network and no update, and
 * the engine repeats its calls while the agent restarts, as it does for the legacy plugin.
 *
 * Source: https://docs.docker.com/engine/extend/config/
 */
import { packTar } from "modern-tar";
import { staticProgram } from "../../../plugins/index.ts";
import { driverName } from "./docker-driver.ts";

const socket = "swarm.sock";
const program = "link-socket";

/** Returns the body of `POST /plugins/create`. @throws CNI_SHIM_UNSUPPORTED for an unknown architecture */
export function swarmPluginArchive(): Promise<Uint8Array> {
  const config = Buffer.from(
    JSON.stringify({
      description: "Lets Swarm's services use the networks of Heddle",
      entrypoint: [`/${program}`],
      interface: { socket, types: ["docker.networkdriver/1.0"] },
    }),
  );
  // On the host, the plugin's directory is below the one that has the driver's socket.
  const binary = staticProgram(
    program,
    Buffer.from(`../${driverName}.sock\0/run/docker/plugins/${socket}\0`),
  );
  return packTar([
    { header: { name: "config.json", size: config.length, mode: 0o644 }, body: config },
    { header: { name: "rootfs/", type: "directory", size: 0, mode: 0o755 } },
    { header: { name: `rootfs/${program}`, size: binary.length, mode: 0o755 }, body: binary },
  ]);
}
