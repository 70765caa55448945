/** The names that service addresses use on a host. */
export { servicesDeclared as declared } from "../../overlay/index.ts";
