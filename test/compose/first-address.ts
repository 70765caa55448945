/**
 * Real HAProxy and nginx as clients of a service. Both look its name up once, at their start. HAProxy takes only the first
 * address, and so does the first request of nginx, whereas curl and most libraries try all and so hide a wrong one.
 */
import type { RunningContainer } from "./deployment.ts";

/** Each proxy listens on the socket `$D/front`, so that several can run in one container. */
const proxies = {
  HAProxy: {
    command: "haproxy -db -f $D/conf",
    configuration: (backend: string) => `
      defaults
        mode http
        timeout connect 2s
        timeout client 9s
        timeout server 9s
        retries 0
      listen front
        bind $D/front
        server only ${backend}`,
  },
  nginx: {
    command: "nginx -e stderr -c $D/conf",
    configuration: (backend: string) => `
      daemon off; master_process off; pid $D/pid; events {}
      http {
        access_log off; proxy_connect_timeout 2s; proxy_next_upstream off;
        ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((each) => `${each}_temp_path $D;`).join(" ")}
        server { listen unix:$D/front; location / { proxy_pass http://${backend}; } }
      }`,
  },
};

/** Runs the host's programs with the container's network and resolver. Returns the first line that each of them answers. */
export function askProxies({ engine, pid, resolvConf }: RunningContainer, name: string, port: number) {
  const answers = Object.entries(proxies).map(async ([proxy, { command, configuration }]) => {
    const script = `mount --bind ${resolvConf} /etc/resolv.conf; D=$(mktemp -d)
      echo "${configuration(`${name}:${port}`)}" >$D/conf
      ${command} & P=$!
      for i in $(seq 300); do curl -sm 10 --noproxy '*' --unix-socket $D/front http://front/ && break; kill -0 $P || break; sleep 0.1; done
      kill $P; wait; rm -r $D`;
    const inside = ["nsenter", `--target=${pid}`, "--net", "unshare", "--mount"];
    const { stdout } = await engine.host.runAsync([...inside, "sh", "-c", script]);
    return [proxy, stdout.split("\n")[0] || "nothing"] as const;
  });
  return Promise.all(answers);
}
