/**
 * The built-in module for nginx: an upstream and a server for each service, in a file of their own that nginx.conf includes.
 *
 * Each server is the default server of its port; otherwise another site would get the requests. Host names are resolved here,
 * because nginx refuses the whole file for one name that it cannot resolve.
 *
 * Source: "How nginx processes a request", ngx_http_upstream_module, ngx_http_proxy_module.
 */
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { Render, ServiceOptions } from "../author.ts";
import { backendsOf, type Frontend } from "./frontend.ts";

export function nginx(frontends: readonly Frontend[], options: ServiceOptions): Render {
  return (fabric) => {
    const parts = backendsOf(fabric, frontends, { ...options, resolve: true }).map((backend) => {
      const { name } = backend;
      const servers = backend.servers.map(({ hostPort, weight }) => `  server ${hostPort} weight=${weight};`);
      // An upstream without a server is refused; one that is down returns 502.
      if (servers.length === 0) servers.push("  server 127.0.0.1:1 down;");
      const listens = backend.frontends.map(
        ({ host, port }) => `  listen ${host ? `${host}:` : ""}${port} default_server;`,
      );
      return `
upstream ${name} {
  zone ${name} ${zoneMebibytes(servers.length)}m;
${servers.join("\n")}
  keepalive 32;
}
server {
${listens.join("\n")}
  location / {
    proxy_pass http://${name};
    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_set_header Host $http_host;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    proxy_set_header X-Forwarded-Proto $scheme;
  }
}
`;
    });
    return `# Written by \`heddle render\`; changes are lost.\n${parts.join("")}`;
  };
}

/** A server takes about 850 bytes. The first mebibyte covers nginx's minimum of eight pages, which may have 64 KiB each. */
function zoneMebibytes(servers: number): number {
  return 1 + Math.ceil(servers / 512);
}

/** Publishes the file, and explains a conflict with another default server. @throws as `publish` */
export async function publishNginx<Result>(text: string, publish: () => Promise<Result>): Promise<Result> {
  try {
    return await publish();
  } catch (cause) {
    if (!isFabricError(cause, "RENDER_CHECK_FAILED")) throw cause;
    const [, port, place] =
      /duplicate default server for \S+:(\d+) in (\S+)/.exec(String(cause.details["output"])) ?? [];
    if (!new RegExp(`^ {2}listen (?:\\S+:)?${port} default_server;$`, "m").test(text)) throw cause;
    const message = `serve port ${port}: another site is its default_server (conflict at ${place}); disable that site, or name another port`;
    throw new FabricError("RENDER_CHECK_FAILED", message, { cause, details: cause.details });
  }
}
