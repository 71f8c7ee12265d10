import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Finding, SubnetUsage } from "../../contract/api/skep-types.ts";
import { diagnosisOf, lost, type NodeDiagnosis } from "../../client/views/network-diagnosis.ts";
import { nodeName, type Swarm } from "../../client/views/swarm.ts";
import { capitalize } from "../../lib/ago.ts";
import type { Network, Node } from "../../contract/api/types.ts";
import { addressesOf } from "../core/addresses.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { CREATE_NETWORK, networkActions } from "../actions/objects.ts";
import { Actions, Title } from "../ui/layout.tsx";
import { read } from "../api.ts";
import { usePage } from "../page-context.ts";
import { serviceLink } from "../route.ts";
import { useAnswer } from "../use-answer.ts";
import { Command } from "../ui/command.tsx";
import { FindingCard, Findings } from "./findings.tsx";

/** Addresses drawn; the search finds the others. */
const ADDRESSES_MAX = 200;

/** Nodes that are examined at once. A browser has six connections, and the events need one. */
const AT_ONCE = 4;

function UsageRow({
  name,
  usage,
  network,
}: {
  name: string;
  usage: SubnetUsage;
  network?: Network;
}): JSX.Element {
  const ownLabel = usePage().caller?.Label ?? "";
  const { Subnet, Used, Reserved, Free } = usage;
  return (
    <tr>
      <th scope="row">{name}</th>
      <td>{Subnet}</td>
      <td class="minor">
        <meter max={Math.max(1, Used + Free)} high={(Used + Free) * 0.9} value={Used} />
      </td>
      <td>{Used}</td>
      <td class="minor">{Reserved}</td>
      <td>{Free}</td>
      <td>{network && <Actions of={networkActions(network, ownLabel)} />}</td>
    </tr>
  );
}

/** How much of the subnets, and of the pools that they come from, is in use. */
function Usage({ swarm }: { readonly swarm: Swarm }): JSX.Element {
  const { value, error } = useAnswer("GET /skep/v1/networks/usage", {}, swarm);
  const query = { filters: JSON.stringify({ scope: ["swarm"] }) };
  const listed = useAnswer("GET /networks", { query }, value?.Networks.map(({ ID }) => ID).join());
  const networks = new Map(listed.value?.map((one) => [one.Id, one]));
  if (!value)
    return (
      <>
        {error !== "" && <p class="quiet">{capitalize(error)}. On a terminal:</p>}
        <Command text="swarm network ls" />
      </>
    );
  return (
    <>
      <div class="wide" tabIndex={0}>
        <table>
          <thead>
            <tr>
              <th>Network</th>
              <th>Subnet</th>
              <th class="minor">Use</th>
              <th>In use</th>
              <th class="minor">Reserved</th>
              <th>Free</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {value.Networks.flatMap(({ ID, Name, Subnets }) =>
              Subnets.map((usage, at) => (
                <UsageRow
                  key={`${ID} ${usage.Subnet}`}
                  name={Name}
                  usage={usage}
                  network={at === 0 ? networks.get(ID) : undefined}
                />
              )),
            )}
            {value.Pools.map((usage) => (
              <UsageRow key={usage.Subnet} name="pool of subnets" usage={usage} />
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

function Addresses({ swarm }: { readonly swarm: Swarm }): JSX.Element {
  const [only, setOnly] = useState("");
  const all = useMemo(() => addressesOf(swarm), [swarm]);
  const found = all.filter(({ network, address, owner, place }) =>
    [network, address, owner, place].some((text) => text.includes(only)),
  );
  return (
    <>
      <div class="heading">
        <h2>Addresses</h2>
        <input
          type="search"
          placeholder="Find an address"
          aria-label="Find an address, a service, a network or a node"
          value={only}
          onInput={(event) => setOnly(event.currentTarget.value)}
        />
      </div>
      {found.length === 0 ? (
        <p class="quiet">
          {all.length === 0 ? "No service is on a network of the swarm." : "None is found."}
        </p>
      ) : (
        <div class="wide" tabIndex={0}>
          <table>
            <thead>
              <tr>
                <th>Network</th>
                <th>Address</th>
                <th>Owner</th>
                <th class="minor">Where</th>
              </tr>
            </thead>
            <tbody>
              {found.slice(0, ADDRESSES_MAX).map(({ network, address, owner, service, place }) => (
                <tr key={`${network} ${address}`}>
                  <td>{network}</td>
                  <td>{address}</td>
                  <th scope="row">
                    {service === undefined ? owner : <a href={serviceLink(service)}>{owner}</a>}
                  </th>
                  <td class={place === "" ? "minor quiet" : "minor"}>
                    {place || "virtual, on every node"}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {found.length > ADDRESSES_MAX && (
        <p class="quiet">and {found.length - ADDRESSES_MAX} more: the search finds them</p>
      )}
    </>
  );
}

/** Fetches a fresh report from a node. Rejects if the user lacks permission. */
async function examine(
  node: Node,
  nameOf: (id: string) => string,
  signal: AbortSignal,
): Promise<NodeDiagnosis> {
  const who = { nodeId: node.ID, name: nodeName(node) };
  const { State, Message } = node.Status;
  if (State !== "ready")
    return lost(who, `node ${who.name} is ${State}`, Message || "it does not answer its manager");
  try {
    const report = await read("GET /skep/v1/nodes/:id/networks", { id: node.ID }, signal);
    return diagnosisOf(who, report, nameOf, "");
  } catch (error) {
    // The other nodes would return the same error.
    if (isSwarmError(error, "denied")) throw error;
    return lost(who, `node ${who.name} cannot be examined`, messageOf(error));
  }
}

/** What `swarm network doctor` finds, on request: each node compares its rules and probes others. */
function Doctor({ nodes }: { readonly nodes: readonly Node[] }): JSX.Element {
  const [examined, setExamined] = useState<readonly NodeDiagnosis[]>([]);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const [closing] = useState(new AbortController());
  useEffect(() => () => closing.abort(), [closing]);
  const start = async (): Promise<void> => {
    const names = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
    const nameOf = (id: string): string => names.get(id) ?? id;
    setExamined([]);
    setBusy(true);
    // Shared by the loops, so that each node is examined once.
    const waiting = nodes.values();
    const examineNext = async (): Promise<void> => {
      for (const node of waiting) {
        if (closing.signal.aborted) return;
        const found = await examine(node, nameOf, closing.signal);
        setExamined((known) => [...known, found]);
      }
    };
    try {
      await Promise.all(Array.from({ length: AT_ONCE }, examineNext));
      setError("");
    } catch (cause) {
      setError(messageOf(cause));
    }
    setBusy(false);
  };
  const findings = examined.flatMap(({ name, findings: own }) =>
    own.map((finding) => ({ name, ...finding })),
  );
  return (
    <>
      <h2>Faults</h2>
      <p class="quiet">
        Each node compares its interfaces and rules with what they should be, looks for firewalls in
        the way, and probes others.
      </p>
      <Command text="swarm network doctor" />
      <button type="button" disabled={isBusy} onClick={() => void start()}>
        {isBusy ? "Examining …" : "Examine all nodes"}
      </button>
      {error !== "" && <p role="alert">{capitalize(error)}</p>}
      {examined.length > 0 && (
        <p role="status">
          {examined.length} of {nodes.length} nodes examined, {findings.length || "no"} faults
        </p>
      )}
      <ul class="card findings">
        {findings.map(({ name, Cause, ...finding }) => (
          <FindingCard
            key={`${name} ${Cause}`}
            finding={{ ...finding, Cause: `node ${name}: ${Cause}` }}
          />
        ))}
      </ul>
    </>
  );
}

const NETWORK_CODES = new Set(["node-unreachable", "addresses-scarce", "subnets-scarce"]);

/** The swarm's networks: nodes that others do not reach, use of subnets, owners of addresses, and faults. */
export function NetworksScreen(props: {
  readonly swarm: Swarm;
  readonly findings: readonly Finding[];
}): JSX.Element {
  const { swarm, findings } = props;
  const { may } = usePage();
  return (
    <>
      <Title text="Networks">
        <Actions of={[CREATE_NETWORK]} />
      </Title>
      <Findings swarm={swarm} findings={findings.filter(({ Code }) => NETWORK_CODES.has(Code))} />
      <Usage swarm={swarm} />
      <Addresses swarm={swarm} />
      {may("GET /skep/v1/nodes/:id/networks") && <Doctor nodes={swarm.nodes} />}
    </>
  );
}
