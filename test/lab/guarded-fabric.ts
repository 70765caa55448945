/** A fabric with one server whose ACLs deny by default, as tenants need it. Its hosts have the admin token. */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Fabric } from "./fabric.ts";
import type { Host } from "./host.ts";

export class GuardedFabric extends Fabric {
  constructor(serverHost: Host) {
    super(serverHost, randomUUID());
  }

  override start(...[hosts, options, optionsOf]: Parameters<Fabric["start"]>): Promise<void> {
    const file = join(this.serverHost.dataDir, "admin.token");
    writeFileSync(file, this.adminToken ?? "");
    for (const host of hosts) host.token = this.adminToken;
    return super.start(hosts, ["--acl", "deny", "--acl-initial-token-file", file, ...options], optionsOf);
  }
}
