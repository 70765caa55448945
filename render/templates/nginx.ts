/**
 * The ready module for nginx: an upstream and a server for each service, in a file of their own that nginx.conf includes.
 *
 * Source: ngx_http_upstream_module, ngx_http_proxy_module.
 */
import type { Render, ServiceOptions } from "../author.ts";
import { backendsOf, type Frontend } from "./frontend.ts";

export function nginx(frontends: readonly Frontend[], options: ServiceOptions): Render {
  return (fabric) => {
    const parts = backendsOf(fabric, frontends, options).map((backend) => {
      const { name } = backend;
      const servers = backend.servers.map(({ hostPort, weight }) => `  server ${hostPort} weight=${weight};`);
      // An upstream without a server is refused; one that is down returns 502.
      if (servers.length === 0) servers.push("  server 127.0.0.1:1 down;");
      const listens = backend.frontends.map(({ host, port }) => `  listen ${host ? `${host}:` : ""}${port};`);
      return `
upstream ${name} {
  zone ${name} 256k;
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
