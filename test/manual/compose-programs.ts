/** Gives a machine of a `Reader` the programs that the tutorial for Compose asks for. */
import { copyFileSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { programs } from "../lab/programs.ts";

const { traefik, "docker-compose": compose } = programs("traefik", "docker-compose");

/** Stands in for the image of Docker Hub. */
const importTraefik = `cp -a /srv/image/. /srv/traefik
tar -C /srv/traefik -c . | docker import --change 'ENTRYPOINT ["/traefik"]' - traefik:v3
rm -r /srv/traefik`;

/** The first machine also gets the image of Traefik. */
export function installCompose(machine: PackagedHost): void {
  const install = (program: string, path: string) => {
    mkdirSync(dirname(join(machine.root, path)), { recursive: true });
    copyFileSync(program, join(machine.root, path));
  };
  install(compose, "usr/local/lib/docker/cli-plugins/docker-compose");
  machine.sh("ln -s /srv/busybox/usr/bin/busybox /usr/bin/patch");
  if (!machine.host.name.endsWith("1")) return;
  install(traefik, "srv/traefik/traefik");
  machine.sh(importTraefik);
}
