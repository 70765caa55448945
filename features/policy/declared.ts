/** The names that network policies use on a host. */
export { policyDeclared as declared } from "../../overlay/index.ts";
