import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { SubnetUsage } from "../../contract/api/skep-types.ts";
import { diagnosisOf, lost, type NodeDiagnosis } from "../../client/views/network-diagnosis.ts";
import { nodeName, type Swarm } from "../../contract/views/swarm.ts";
import { capitalize } from "../../lib/ago.ts";
import type { Network, Node } from "../../contract/api/types.ts";
import { absenceText } from "../../contract/views/state-texts.ts";
import { addressesOf } from "../core/addresses.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { CREATE_NETWORK, networkActions } from "../actions/objects.ts";
import { Actions, Filter, Title } from "../ui/layout.tsx";
import { read } from "../api.ts";
import { usePage } from "../page-context.ts";
import { serviceLink } from "../route.ts";
import { useAnswer } from "../use-answer.ts";
import { Command } from "../ui/command.tsx";
import { actionsColumn, Table, type Column } from "../ui/table.tsx";
import { FindingCard, Findings } from "./findings.tsx";
import type { View } from "./view.ts";

/** Nodes that are examined at once. A browser has six connections, and the events need one. */
const AT_ONCE = 4;

interface Subnet extends SubnetUsage {
  readonly name: string;
  /** Set only in the row of the network's first subnet, so that the network's actions are offered once. */
  readonly network?: Network | undefined;
}

function meterOf({ Used, Free }: Subnet): JSX.Element {
  return <meter max={Math.max(1, Used + Free)} high={(Used + Free) * 0.9} value={Used} />;
}

/** How much of the subnets, and of the pools that they come from, is in use. */
function Usage({ swarm }: { readonly swarm: Swarm }): JSX.Element {
  const { value, error } = useAnswer("GET /skep/v1/networks/usage", {}, swarm);
  const ownLabel = usePage().caller?.Label ?? "";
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
  const rows: readonly Subnet[] = [
    ...value.Networks.flatMap(({ ID, Name: name, Subnets }) =>
      Subnets.map((usage, at) => ({
        ...usage,
        name,
        network: at === 0 ? networks.get(ID) : undefined,
      })),
    ),
    ...value.Pools.map((usage) => ({ ...usage, name: "pool of subnets" })),
  ];
  const columns: readonly Column<Subnet>[] = [
    { title: "Network", cell: ({ name }) => name },
    { title: "Subnet", cell: (row) => row.Subnet },
    { title: "Use", class: "minor", cell: meterOf },
    { title: "In use", cell: ({ Used }) => Used },
    { title: "Reserved", class: "minor", cell: ({ Reserved }) => Reserved },
    { title: "Free", cell: ({ Free }) => Free },
    actionsColumn(({ network }) => (network ? networkActions(network, ownLabel) : [])),
  ];
  const idOf = (row: Subnet): string => `${row.name} ${row.Subnet}`;
  return <Table columns={columns} rows={rows} idOf={idOf} empty="No networks." />;
}

const ADDRESS_COLUMNS: readonly Column<ReturnType<typeof addressesOf>[number]>[] = [
  { title: "Network", cell: ({ network }) => network },
  { title: "Address", cell: ({ address }) => address },
  {
    title: "Owner",
    cell: ({ owner, service }) => (service ? <a href={serviceLink(service)}>{owner}</a> : owner),
  },
  { title: "Where", class: "minor", cell: ({ place }) => place || "virtual, on every node" },
];

function Addresses({ swarm }: { readonly swarm: Swarm }): JSX.Element {
  const [only, setOnly] = useState("");
  const all = useMemo(() => addressesOf(swarm), [swarm]);
  const found = all.filter(({ network, address, owner, place }) =>
    [network, address, owner, place].some((text) =>
      text.toLowerCase().includes(only.toLowerCase()),
    ),
  );
  return (
    <>
      <div class="heading">
        <h2>Addresses</h2>
        <Filter label="Find an address" value={only} onChange={setOnly} />
      </div>
      <Table
        columns={ADDRESS_COLUMNS}
        rows={found}
        idOf={({ network, address }) => `${network} ${address}`}
        empty={all.length === 0 ? "No service is on a network of the swarm." : "None is found."}
      />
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
  const { State } = node.Status;
  if (State !== "ready")
    return lost(
      who,
      `node ${who.name} is ${State}`,
      absenceText(node) || "it does not answer its manager",
    );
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

const NETWORK_CODES = new Set([
  "node-unreachable",
  "node-cannot-encrypt",
  "overlays-unencrypted",
  "addresses-scarce",
  "subnets-scarce",
]);

/** The swarm's networks: nodes that others do not reach, use of subnets, owners of addresses, and faults. */
export function NetworksScreen({ swarm, findings }: View): JSX.Element {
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
