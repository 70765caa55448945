/**
 * HAProxy for all services with the tag `http`, each at the host name in its metadata `host`:
 *
 *   heddle render --types > heddle.d.ts
 *   heddle render virtual-hosts.ts --output /etc/haproxy/haproxy.cfg --check "haproxy -c -f {}" --reload "systemctl reload haproxy"
 */
import type { Render } from "./heddle.d.ts";

const hostName = /^\w[\w.-]{0,252}$/;

const render: Render = ({ services, quote, warn }) => {
  // Other teams register the instances. A wrong one is left out, so that it cannot stop the updates for all.
  const sites = services({ tag: "http", usable: true }).map((service, at) => {
    const instances = service.instances.filter(({ id, meta: { host } }) => {
      const isValid = !host || hostName.test(host);
      if (!isValid) warn(`instance ${id} is left out: ${JSON.stringify(host)} is no host name`);
      return isValid;
    });
    const host = instances.find(({ meta }) => meta["host"])?.meta["host"];
    return { backend: `site${at}`, host, instances };
  });
  const rules = sites.flatMap(({ backend, host }) =>
    host === undefined
      ? []
      : [`  use_backend ${backend} if { req.hdr(host),field(1,:) -i -- ${quote.haproxy(host)} }`],
  );
  const backends = sites.map(
    ({ backend, instances }) => `backend ${backend}
  option redispatch
  default-server init-addr last,libc,none
${instances.map(({ hostPort }, at) => `  server s${at} ${hostPort} check`).join("\n")}`,
  );
  return `defaults
  mode http
  timeout connect 5s
  timeout client 50s
  timeout server 50s
frontend http
  bind :80
${rules.join("\n")}
${backends.join("\n")}
`;
};
export default render;
