/**
 * Kubernetes' form of a network policy (networking.k8s.io/v1): the schema that the API and files share. A field
 * without a value counts as absent, as there. Unknown fields are refused, because a misspelt one would open or close too much.
 *
 * Source: https://kubernetes.io/docs/reference/kubernetes-api/policy-resources/network-policy-v1/
 */
import * as z from "zod";
import { cidrContainsCidr, cidrPrefix } from "../base/addr/index.ts";
import { checkBounded } from "../base/files/index.ts";
import {
  dnsAnnotation,
  egressAnnotation,
  isOwnAnnotation,
  knownAnnotations,
  misplacedAnnotation,
  modeAnnotation,
} from "./annotations.ts";
import { domainPatternMistake } from "./domain-names.ts";
import { blockOf, readBlock, withoutNulls } from "./written-values.ts";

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

const cidr = z.string().refine((value) => readBlock(value) !== undefined, {
  message: "expected an address block, as in 10.1.0.0/16",
});

const ipBlock = z
  .strictObject({ cidr, except: z.array(cidr).optional() })
  .superRefine(({ cidr: whole, except = [] }, context) => {
    if (except.length === 0) return;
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

const egressExample = '[{"to":[{"domainNames":["example.org"]}]}]';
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

/** `CLUSTER:NAMESPACE`, each a DNS label. */
const scopeCharsMax = 127;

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
export type WrittenEgress = z.output<typeof egressRules>;
export type WrittenPeer = z.output<typeof peer>;
export type WrittenPort = z.output<typeof port>;
export type WrittenSelector = z.output<typeof selector>;

/** `egressMistake` checks the value of the JSON. */
function annotationsShape(egressMistake: (rules: unknown) => string | undefined) {
  const egress = z
    .string(`expected JSON in quotes, as in '${egressExample}'`)
    .superRefine((json, context) => {
      const rules = parseJson(json);
      const message = Array.isArray(rules) ? egressMistake(rules) : `expected JSON, as in ${egressExample}`;
      if (message !== undefined) context.addIssue({ code: "custom", message });
    });
  return z
    .looseObject({
      [modeAnnotation]: z.enum(["audit", "enforce"], 'expected "audit" or "enforce"').optional(),
      [dnsAnnotation]: z.literal("allowed-names", 'expected "allowed-names"').optional(),
      [egressAnnotation]: egress.optional(),
    })
    .superRefine((written, context) => {
      const key = Object.keys(written).find(
        (each) => isOwnAnnotation(each) && !knownAnnotations.includes(each),
      );
      if (key === undefined) return;
      const message = `no such annotation; use ${knownAnnotations.join(", ")}`;
      context.addIssue({ code: "custom", message, path: [key.slice(0, 100)] });
    });
}

function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}
