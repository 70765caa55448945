/**
 * Kubernetes' form of a network policy (networking.k8s.io/v1): the schema that the API and files share, and its
 * conversion to the model with the defaults that Kubernetes documents. A field without a value counts as absent, as
 * there. Unknown fields are refused, because a misspelt one would open or close too much.
 *
 * Source: https://kubernetes.io/docs/reference/kubernetes-api/policy-resources/network-policy-v1/
 */
import * as z from "zod";
import {
  type Cidr,
  cidrContainsCidr,
  cidrFromIp,
  cidrPrefix,
  parseIpWithPrefix,
} from "../base/addr/index.ts";
import { isFabricError } from "../base/errors/index.ts";
import { checkBounded } from "../base/files/index.ts";
import {
  annotationsShape,
  dnsAnnotation,
  effectiveAnnotations,
  egressAnnotation,
  misplacedAnnotation,
  modeAnnotation,
} from "./annotations.ts";
import { domainPattern, domainPatternMistake } from "./domain-names.ts";
import { type LabelSelector, labelSelector, requiresLabel } from "./label-selector.ts";
import {
  allPorts,
  type NamedPort,
  type NetworkPolicy,
  networkNameLabel,
  nodesLabel,
  type PolicyPeer,
  type PolicyProtocol,
  type PolicyRule,
  type PortRange,
} from "./network-policy.ts";
import { type ClusterNamespace, clusterLabel, networkLabel, parseScope } from "./pod.ts";

const text = z.string({
  error: ({ input }) =>
    input === null
      ? 'the value is missing; fill it in, or write ""'
      : "expected text; write the value in quotes",
});
const key = z.string().min(1, "a label has a name");

const requirement = z
  .strictObject({
    key,
    operator: z.enum(["In", "NotIn", "Exists", "DoesNotExist"]),
    values: z.array(text).optional(),
  })
  .superRefine(({ operator, values = [] }, context) => {
    const takesValues = operator === "In" || operator === "NotIn";
    if (takesValues === values.length > 0) return;
    const message = takesValues ? `${operator} needs values` : `${operator} takes no values`;
    context.addIssue({ code: "custom", message, path: ["values"] });
  });

const selector = z.strictObject({
  matchLabels: z.record(key, text).optional(),
  matchExpressions: z.array(requirement).optional(),
});

const cidr = z.string().refine((value) => blockOf(value) !== undefined, {
  message: "expected an address block, as in 10.1.0.0/16",
});

const ipBlock = z
  .strictObject({ cidr, except: z.array(cidr).optional() })
  .superRefine(({ cidr: whole, except = [] }, context) => {
    const outer = blockOf(whole);
    const stray = except.findIndex((each) => {
      const inner = blockOf(each);
      return outer && inner && !(cidrContainsCidr(outer, inner) && cidrPrefix(inner) > cidrPrefix(outer));
    });
    if (stray >= 0)
      context.addIssue({ code: "custom", message: `must be a part of ${whole}`, path: ["except", stray] });
  });

const domainName = z.string("expected a name in quotes").superRefine((value, context) => {
  const message = domainPatternMistake(value);
  if (message !== undefined) context.addIssue({ code: "custom", message });
});

const peer = z
  .strictObject({
    podSelector: selector.optional(),
    namespaceSelector: selector.optional(),
    ipBlock: ipBlock.optional(),
    domainNames: z
      .array(domainName, "expected a list, as in [example.org]")
      .min(1, "expected at least one name")
      .optional(),
  })
  .superRefine(({ podSelector, namespaceSelector, ipBlock: block, domainNames }, context) => {
    const selects = podSelector ?? namespaceSelector;
    const [first, second] = [
      domainNames && "domainNames",
      block && "ipBlock",
      selects && "a selector",
    ].filter(Boolean);
    if (first && !second) return;
    const message = first
      ? `${first} cannot be combined with ${second}; write two entries`
      : "expected podSelector, namespaceSelector or ipBlock; write {} for a selector that matches all";
    context.addIssue({ code: "custom", message });
  });

const portNumber = z
  .number({
    error: ({ code, input }) =>
      code === "invalid_type"
        ? `expected a number${isQuotedNumber(input) ? "; remove the quotes" : ""}`
        : undefined,
  })
  .int()
  .min(1)
  .max(65_535);

/** RFC 6335 section 5.1, in lower case. */
const portName = /^(?=.{1,15}$)(?=.*[a-z])[a-z0-9]+(-[a-z0-9]+)*$/;

const port = z
  .strictObject({
    protocol: z.enum(["TCP", "UDP", "SCTP"]).optional(),
    port: z.union([portNumber, z.string()], "expected a number from 1 to 65535, or a name").optional(),
    endPort: portNumber.optional(),
  })
  .superRefine(({ port: first, endPort: last }, context) => {
    const refuse = (field: string, message: string) =>
      context.addIssue({ code: "custom", message, path: [field] });
    if (isQuotedNumber(first)) refuse("port", "expected a number; remove the quotes");
    else if (typeof first === "string" && !portName.test(first))
      refuse("port", "expected a number, or a name of up to 15 lower-case letters, digits and hyphens");
    if (last === undefined) return;
    if (typeof first !== "number") refuse("endPort", "endPort needs port, as a number");
    else if (last < first) refuse("endPort", `must not be below port ${first}`);
  });

function isQuotedNumber(value: unknown): boolean {
  return typeof value === "string" && /^\s*\d+\s*$/.test(value);
}

const source = peer.refine(({ domainNames }) => !domainNames, {
  message: "only egress rules have names; allow a client by its address, with ipBlock",
  path: ["domainNames"],
});
const ingressRule = z.strictObject({ from: z.array(source).optional(), ports: z.array(port).optional() });
const egressRules = z.array(
  z.strictObject({ to: z.array(peer).optional(), ports: z.array(port).optional() }),
);

const annotations = annotationsShape((rules) => {
  const { issues: [issue] = [] } = checkBounded(egressRules, withoutNulls(rules));
  return issue && `rule ${Number(issue.path[0]) + 1}: ${issue.message.slice(0, 200)}`;
});

/** Store keys and tables show these names. */
const objectName = z
  .string()
  .regex(
    /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/,
    "expected up to 253 lower-case letters, digits, hyphens and dots",
  );

export const policyApiVersion = "networking.k8s.io/v1";
export const policyKind = "NetworkPolicy";
/** Maximum size of a stored policy. */
export const policyBytesMax = 64 * 1024;

/** `CLUSTER:NAMESPACE`, each a DNS label. */
export const scopeCharsMax = 127;

/** The status, and the other fields of Kubernetes' ObjectMeta; they have no effect here. */
const ignored = z.unknown().optional();

export const policyShape = z.strictObject({
  apiVersion: z.literal(policyApiVersion),
  kind: z.literal(policyKind),
  metadata: z.strictObject({
    name: objectName,
    namespace: z.string().max(scopeCharsMax).optional(),
    annotations: annotations.optional(),
    clusterName: ignored,
    creationTimestamp: ignored,
    deletionGracePeriodSeconds: ignored,
    deletionTimestamp: ignored,
    finalizers: ignored,
    generateName: ignored,
    generation: ignored,
    labels: ignored.refine((labels) => !misplacedAnnotation(labels), {
      error: ({ input }) => `${misplacedAnnotation(input)} is an annotation; move it to metadata.annotations`,
    }),
    managedFields: ignored,
    ownerReferences: ignored,
    resourceVersion: ignored,
    selfLink: ignored,
    uid: ignored,
  }),
  spec: z.strictObject({
    podSelector: selector.optional(),
    policyTypes: z.array(z.enum(["Ingress", "Egress"])).optional(),
    ingress: z.array(ingressRule).optional(),
    egress: egressRules.optional(),
  }),
  status: ignored,
});

export type KubernetesPolicy = z.output<typeof policyShape>;

/** The network of a policy without a namespace. */
export const defaultPolicyNetwork = "default";

/**
 * Omits members without a value, which Kubernetes reads as absent. Empty items of lists and labels without a value stay,
 * and are refused: without its label a selector would match more. So do annotations.
 */
export function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, member]) =>
      member === null
        ? []
        : [[name, name === "matchLabels" || name === "annotations" ? member : withoutNulls(member)]],
    ),
  );
}

/** Returns the stored form: name, network, Heddle's annotations and specification, without the other metadata. */
export function plainPolicy(
  { apiVersion, kind, metadata, spec }: KubernetesPolicy,
  network = defaultPolicyNetwork,
): KubernetesPolicy {
  const effective = effectiveAnnotations(metadata.annotations);
  return {
    apiVersion,
    kind,
    metadata: {
      name: metadata.name,
      namespace: metadata.namespace || network,
      ...(effective && { annotations: effective }),
    },
    spec,
  };
}

export function inAuditMode(policy: KubernetesPolicy): KubernetesPolicy {
  const { metadata } = policy;
  return {
    ...policy,
    metadata: { ...metadata, annotations: { ...metadata.annotations, [modeAnnotation]: "audit" } },
  };
}

/** Returns the rules of the specification, then those of the annotation. */
export function egressRulesOf({
  metadata,
  spec: { egress = [] },
}: KubernetesPolicy): z.output<typeof egressRules> {
  const json = metadata.annotations?.[egressAnnotation];
  return json === undefined ? egress : [...egress, ...egressRules.parse(withoutNulls(JSON.parse(json)))];
}

export function policyOf(policy: KubernetesPolicy): NetworkPolicy {
  const { metadata, spec } = policy;
  const { podSelector, policyTypes = [], ingress = [] } = spec;
  const egress = egressRulesOf(policy);
  // Without policyTypes a policy always restricts ingress, and egress if it has a rule for it.
  const types = policyTypes.length > 0 ? policyTypes : ["Ingress", ...(egress.length > 0 ? ["Egress"] : [])];
  const network = metadata.namespace || defaultPolicyNetwork;
  const home = parseScope(network);
  const ruleOf = (peers: readonly WrittenPeer[] = [], ports: readonly WrittenPort[] = []): PolicyRule => ({
    peers: peers.map((each) => peerOf(each, home)),
    ports: ports.map(portOf),
  });
  return {
    name: metadata.name,
    network,
    endpoints: selectorOf(podSelector),
    ...(types.includes("Ingress") && { ingress: ingress.map(({ from, ports }) => ruleOf(from, ports)) }),
    ...(types.includes("Egress") && { egress: egress.map(({ to, ports }) => ruleOf(to, ports)) }),
    ...(metadata.annotations?.[modeAnnotation] === "audit" && { isAudit: true }),
    ...(types.includes("Egress") && metadata.annotations?.[dnsAnnotation] && { limitsQueries: true }),
  };
}

type WrittenPeer = z.output<typeof peer>;
type WrittenPort = z.output<typeof port>;

function portOf({ protocol: written = "TCP", port: first, endPort }: WrittenPort): PortRange | NamedPort {
  const protocol = written.toLowerCase() as PolicyProtocol;
  if (typeof first === "string") return { protocol, name: first };
  return { protocol, ...(first === undefined ? allPorts : { first, last: endPort ?? first }) };
}

/**
 * A peer is of the policy's own kind, containers or pods of the same cluster, unless its `namespaceSelector` requires one
 * of Heddle's labels. `home` is the namespace of a policy of Kubernetes.
 */
function peerOf(
  { podSelector, namespaceSelector, ipBlock: block, domainNames }: WrittenPeer,
  home: ClusterNamespace | undefined,
): PolicyPeer {
  if (domainNames) return { kind: "names", patterns: [...new Set(domainNames.map(domainPattern))] };
  const whole = block && blockOf(block.cidr);
  if (whole)
    return {
      kind: "block",
      cidr: whole,
      except: (block.except ?? []).flatMap((each) => blockOf(each) ?? []),
    };
  const endpoints = selectorOf(podSelector);
  const namespaces = selectorOf(namespaceSelector);
  if (requiresLabel(namespaces, clusterLabel)) return { kind: "pods", namespaces, endpoints };
  if (!home) return { kind: "endpoints", ...(namespaceSelector && { networks: namespaces }), endpoints };
  if (requiresLabel(namespaces, networkLabel) || requiresLabel(namespaces, nodesLabel)) {
    const networks = namespaces.map((each) =>
      each.key === networkLabel ? { ...each, key: networkNameLabel } : each,
    );
    return { kind: "endpoints", networks: labelSelector(networks), endpoints };
  }
  const own = {
    [clusterLabel]: home.cluster,
    ...(!namespaceSelector && { [networkNameLabel]: home.namespace }),
  };
  return {
    kind: "pods",
    namespaces: labelSelector([...namespaces, ...selectorOf({ matchLabels: own })]),
    endpoints,
  };
}

function selectorOf({
  matchLabels = {},
  matchExpressions = [],
}: z.output<typeof selector> = {}): LabelSelector {
  return labelSelector([
    ...Object.entries(matchLabels).map(([name, value]) => ({
      key: name,
      operator: "In" as const,
      values: [value],
    })),
    ...matchExpressions.map(({ key: name, operator, values = [] }) => ({ key: name, operator, values })),
  ]);
}

/** The block of an address with its prefix length, whose other bits count for nothing, as in Kubernetes. */
function blockOf(value: string): Cidr | undefined {
  try {
    const { ip, prefix } = parseIpWithPrefix(value);
    return cidrFromIp(ip, prefix);
  } catch (error) {
    if (isFabricError(error)) return undefined;
    throw error;
  }
}
