import ipaddr from "ipaddr.js";
import { invalid } from "../lib/errors.ts";
import { NodeRole, type Node } from "../proto/generated.ts";

/** One placement constraint: a value that a node's attribute must, or must not, have. */
export interface Constraint {
  /** As written. Only the keys of labels are case-sensitive. */
  readonly key: string;
  readonly equal: boolean;
  readonly value: string;
}

// Docker's alphabet. A value may contain characters of patterns, but is compared literally.
const KEY = /^[a-z_][a-z0-9\-_.]+$/i;
const VALUE = /^[a-z0-9:\-_\s.*()?+[\]\\^$|/]+$/i;

const NODE_LABEL = "node.labels.";
const ENGINE_LABEL = "engine.labels.";

/**
 * Parses one constraint: `key==value` or `key!=value`, with optional blanks around both.
 * @throws SwarmError `invalid`
 */
export function parseConstraint(text: string): Constraint {
  const parsed = read(text);
  if (typeof parsed === "string") throw invalid(parsed);
  return parsed;
}

/** The constraint, or what is wrong with it. */
function read(text: string): Constraint | string {
  const at = text.search(/[=!]=/);
  if (at < 0) return `constraint expected one operator from ==, !=: ${JSON.stringify(text)}`;
  const key = text.slice(0, at).trim();
  const value = text.slice(at + 2).trim();
  if (!KEY.test(key)) return `key '${key}' is invalid`;
  if (!VALUE.test(value)) return `value '${value}' is invalid`;
  return { key, equal: text[at] === "=", value };
}

/** The attributes that constraints can refer to, for messages. */
const KEYS =
  "node.id, node.hostname, node.ip, node.role, node.platform.os, node.platform.arch, node.labels.NAME, engine.labels.NAME";

/**
 * Checks all constraints of a placement. Throws `invalid` for the first one that no node could ever meet, unless it
 * is among the constraints `before` the change, because a stored service must stay updatable.
 */
export function checkConstraints(texts: readonly string[], before: readonly string[] = []): void {
  for (const text of texts) {
    const { key } = parseConstraint(text);
    if (!isAddress(key) && !attributeReader(key) && !before.includes(text))
      throw invalid(`constraint "${text}": nodes have no ${key}: use ${KEYS}`);
  }
}

/** Cache of parsed constraints, because each placement's constraints are checked against every node. */
const compiled = new WeakMap<readonly string[], readonly ((node: Node) => boolean)[]>();

/** Whether `node` meets all constraints of a placement. No node meets a constraint that cannot be parsed. */
export function nodeFits(node: Node, texts: readonly string[]): boolean {
  // Callers often pass a new empty list, and each would get an entry in the cache.
  if (texts.length === 0) return true;
  let checks = compiled.get(texts);
  if (!checks) compiled.set(texts, (checks = texts.map(textCheck)));
  return checks.every((check) => check(node));
}

/** Compiles a constraint as written in a placement. If it cannot be parsed, the check always fails. */
export function textCheck(text: string): (node: Node) => boolean {
  const constraint = read(text);
  return typeof constraint === "string" ? () => false : constraintCheck(constraint);
}

/**
 * Compiles a check of nodes against `constraint`. Values are compared without regard to case. A missing label counts as the
 * empty string. No node meets a constraint with an unknown key, whatever the operator.
 */
export function constraintCheck(constraint: Constraint): (node: Node) => boolean {
  const { key, equal, value } = constraint;
  if (isAddress(key)) return addressCheck(constraint);
  const read = attributeReader(key);
  if (!read) return () => false;
  const wanted = value.toLowerCase();
  return (node) => (read(node).toLowerCase() === wanted) === equal;
}

function isAddress(key: string): boolean {
  return key.toLowerCase() === "node.ip";
}

/** The node's value for `key`, for messages; undefined if there is no such key. */
export function attributeOf(node: Node, key: string): string | undefined {
  return isAddress(key) ? (node.status?.addr ?? "") : attributeReader(key)?.(node);
}

/** Reads attribute `key` of a node; undefined when there is no such attribute. */
function attributeReader(key: string): ((node: Node) => string) | undefined {
  const lower = key.toLowerCase();
  switch (lower) {
    case "node.id":
      return (node) => node.id;
    case "node.hostname":
      return (node) => node.description?.hostname ?? "";
    case "node.role":
      return (node) => (node.role === NodeRole.MANAGER ? "manager" : "worker");
    case "node.platform.os":
      return (node) => node.description?.platform?.os ?? "";
    case "node.platform.arch":
      return (node) => node.description?.platform?.architecture ?? "";
    default:
      return labelReader(key, lower);
  }
}

function labelReader(key: string, lower: string): ((node: Node) => string) | undefined {
  if (lower.startsWith(NODE_LABEL) && key.length > NODE_LABEL.length) {
    const label = key.slice(NODE_LABEL.length);
    return (node) => node.spec?.annotations?.labels[label] ?? "";
  }
  if (lower.startsWith(ENGINE_LABEL) && key.length > ENGINE_LABEL.length) {
    const label = key.slice(ENGINE_LABEL.length);
    return (node) => node.description?.engine?.labels[label] ?? "";
  }
  return undefined;
}

/** `node.ip` accepts an address or a CIDR network. No node meets anything else. */
function addressCheck({ equal, value }: Constraint): (node: Node) => boolean {
  const network = parseNetwork(value);
  if (!network) return () => false;
  return ({ status }) => {
    const address = status?.addr ?? "";
    const inside = ipaddr.isValid(address) && contains(network, ipaddr.process(address));
    return inside === equal;
  };
}

type Address = ReturnType<typeof ipaddr.process>;
type Network = readonly [Address, number];

function parseNetwork(text: string): Network | undefined {
  if (ipaddr.isValidCIDR(text)) return ipaddr.parseCIDR(text);
  if (!ipaddr.isValid(text)) return undefined;
  const address = ipaddr.process(text);
  return [address, address.kind() === "ipv4" ? 32 : 128];
}

function contains(network: Network, address: Address): boolean {
  return network[0].kind() === address.kind() && address.match(network[0], network[1]);
}
