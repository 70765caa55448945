/**
 * Types for modules that `heddle render` runs. `heddle render --types > heddle.d.ts` writes this file, so it imports nothing.
 *
 *     import type { Render } from "./heddle.d.ts";
 *
 *     const render: Render = ({ service }) =>
 *       service("web").map(({ hostPort }) => `server ${hostPort};`).join("\n");
 *     export default render;
 */

/**
 * The default export of a module: returns the text of the file `--output`, or the texts of several files by absolute path.
 * It runs again after each change of the data that it reads, and has to return the same text for the same data.
 */
export type Render = (fabric: Fabric) => Rendered | Promise<Rendered>;

export type Rendered = string | Readonly<Record<string, string>>;

/**
 * The data of the fabric. While something is missing, such as a key that does not exist, a call returns an empty value, the
 * result of the module is discarded, and the files stay as they are.
 */
export interface Fabric {
  /**
   * Returns the healthy instances of a service, sorted by address. If none is healthy, it returns the last healthy ones that
   * are still registered, because their checks may be wrong. `allowNone` changes that.
   */
  service(name: string, options?: ServiceOptions): readonly Instance[];
  /** Returns all services that have an instance (with `tag`), sorted by name, each with the instances that `service` returns. */
  services(options?: ServiceOptions): readonly Service[];
  /**
   * Returns the value of a key. Without `fallback`, rendering waits until the key exists. Bytes that are not UTF-8 appear as
   * U+DC80 to U+DCFF, and are written to files unchanged.
   */
  key(name: string, fallback?: string): string;
  /** Returns the values of all keys below a prefix, by the rest of their names: `keys("app/")` has `color` for `app/color`. */
  keys(prefix: string): Readonly<Record<string, string>>;
  /** Returns all nodes, sorted by name. */
  nodes(): readonly Node[];
  /** Returns the name of this datacenter, then those of all links sorted by name, also while a link is down. */
  datacenters(): readonly string[];
  /** Logs a warning, for example about an instance that the module leaves out. It is logged once while it lasts. */
  warn(message: string): void;
  /**
   * Makes one word of a text from other people, such as a tag or the value of a key, so that it cannot add directives. Throws if
   * the format has no such word, for example for a text with several lines, or in HAProxy for an empty text and `}`.
   */
  readonly quote: {
    readonly haproxy: (text: string) => string;
    /** For arguments in which HAProxy replaces `%[…]`, such as the values of headers. */
    readonly haproxyFormat: (text: string) => string;
    readonly nginx: (text: string) => string;
  };
}

export interface ServiceOptions {
  /** Reads the services that a linked datacenter exports. An unreachable one counts as having no healthy instance. */
  readonly datacenter?: string;
  /** Only instances with this tag. */
  readonly tag?: string;
  /** Only instances with one of these states (default: passing and warning). */
  readonly status?: readonly Status[];
  /** Returns an empty list if no instance is healthy. */
  readonly allowNone?: boolean;
  /** Leaves out and logs instances that have no port or no valid address. */
  readonly usable?: boolean;
  /** Returns an instance with a host name once per IP address of that name. Leaves it out and logs it if there is none. */
  readonly resolve?: boolean;
}

export type Status = "passing" | "warning" | "critical";

export interface Service {
  readonly name: string;
  /** Tags of its instances, each once. */
  readonly tags: readonly string[];
  readonly instances: readonly Instance[];
}

export interface Instance {
  readonly id: string;
  /** Name of the service. */
  readonly service: string;
  readonly node: string;
  /** IP address or host name. */
  readonly address: string;
  readonly port: number;
  /** Address and port as configuration files have them: `10.0.0.1:80`, `[2001:db8::1]:80`. */
  readonly hostPort: string;
  /** Ports by name, if the instance has several. */
  readonly ports: Readonly<Record<string, number>>;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly status: Status;
  /** Weight for its status; 0 if it is critical. */
  readonly weight: number;
}

export interface Node {
  readonly name: string;
  readonly address: string;
  readonly alive: boolean;
  readonly meta: Readonly<Record<string, string>>;
}
