/**
 * The built-in module for HAProxy: a frontend and a backend for each service. They form a section at the end of the operator's
 * configuration, between two comments; all other bytes of the file stay as they are.
 *
 * Source: HAProxy configuration manual 4.2 (balance, option idle-close-on-response, option redispatch), 5.2 (server).
 */
import { FabricError } from "../../base/errors/index.ts";
import type { Render, ServiceOptions } from "../author.ts";
import { backendsOf, type Frontend } from "./frontend.ts";

const first = "# heddle: begin. `heddle render` writes this section; changes in it are lost.";
const last = "# heddle: end";
/** Editors change the white space around a line, and may put a byte-order mark before it. */
const firstLine = /^\s*# heddle: begin\b/;
const lastLine = /^\s*# heddle: end\s*$/;

/** For a host without a configuration. HAProxy warns about missing timeouts. */
const base = `defaults
  timeout connect 5s
  timeout client 50s
  timeout server 50s
`;

/** `current` returns the text of the file, or undefined if it does not exist. */
export function haproxy(
  frontends: readonly Frontend[],
  options: ServiceOptions,
  current: () => string | undefined,
): Render {
  return (fabric) => {
    const text = current() || base;
    const parts = backendsOf(fabric, frontends, options).map((backend) => {
      const { name } = backend;
      const servers = backend.servers.map(
        ({ hostPort, weight }) =>
          `  server ${hostPort.replaceAll(/[[\]]/g, "")} ${hostPort} check weight ${weight}`,
      );
      return [
        // HAProxy 3.3 and later refuse a frontend with the name of a backend.
        `frontend heddle:${name}`,
        "  mode http",
        // Otherwise a reload closes connections on which a client is about to send a request.
        "  option idle-close-on-response",
        ...backend.frontends.map(({ host, port }) => `  bind ${host || "*"}:${port}`),
        `  default_backend ${name}`,
        `backend ${name}`,
        "  mode http",
        "  balance roundrobin",
        "  option redispatch",
        "  default-server init-addr last,libc,none",
        ...servers,
      ];
    });
    return withSection(text, parts.flat().join("\n"));
  };
}

/** Replaces the section, or appends it, with the line endings of the file. @throws RENDER_SECTION_BROKEN */
export function withSection(text: string, section: string): string {
  const lines = text.split(/(?<=\n)/);
  const from = lines.findIndex((line) => firstLine.test(line));
  const to = lines.findIndex((line) => lastLine.test(line));
  const ending = lines[Math.max(from, 0)]?.endsWith("\r\n") ? "\r\n" : "\n";
  const written = (part: string) => `${part}\n`.replaceAll("\n", ending);
  if (from < 0 && to < 0)
    return `${text}${text === "" || text.endsWith("\n") ? "" : ending}${written(`${first}\n${section}\n${last}`)}`;
  if (from < 0 || to < from)
    throw new FabricError(
      "RENDER_SECTION_BROKEN",
      `replace Heddle's section: only one of "${first}" and "${last}" is left; remove the rest of the section`,
    );
  return [...lines.slice(0, from + 1), written(section), ...lines.slice(to)].join("");
}
