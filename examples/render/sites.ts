/**
 * One nginx file per service. nginx checks all of them together, and reloads once:
 *
 *   heddle render --types > heddle.d.ts
 *   heddle render sites.ts --check "nginx -t" --reload "systemctl reload nginx"
 */
import type { Render } from "./heddle.d.ts";

/** Ports by service. */
const sites = { web: 80, api: 8080 };
/** nginx refuses all files if one server has no port, or a host name that does not resolve. */
const options = { usable: true, resolve: true };

const render: Render = ({ service }) =>
  Object.fromEntries(
    Object.entries(sites).map(([name, port]) => [
      `/etc/nginx/conf.d/${name}.conf`,
      `upstream ${name} {
${service(name, options)
  .map(({ hostPort, weight }) => `  server ${hostPort} weight=${Math.max(1, weight)};`)
  .join("\n")}
}
server {
  listen ${port} default_server;
  location / {
    proxy_pass http://${name};
  }
}
`,
    ]),
  );
export default render;
