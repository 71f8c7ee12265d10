import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { usesObject } from "../../contract/views/inventory.ts";
import { capitalize } from "../../lib/ago.ts";
import type { SecretOrConfig } from "../../contract/api/types.ts";
import { createObject, objectActions, type ObjectKind } from "../actions/objects.ts";
import { plainText, withoutBidi } from "../core/text.ts";
import { usePage } from "../page-context.ts";
import { Actions, Title } from "../ui/layout.tsx";
import { actionsColumn, ageColumn, Table, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import { ServiceLinks } from "./services.tsx";
import type { View } from "./view.ts";

/** A config's name, which unfolds its content. */
function ConfigContent({ Name, Data = "" }: SecretOrConfig["Spec"]): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <details class="content" onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>{Name}</summary>
      {isOpen && <pre tabIndex={0}>{withoutBidi(plainText(Data) ?? "(binary content)")}</pre>}
    </details>
  );
}

export function ObjectsScreen({
  kind,
  ...view
}: View & { readonly kind: ObjectKind }): JSX.Element {
  const { swarm, changes, now } = view;
  const { caller, done } = usePage();
  const key = `${changes} ${done}`;
  const { value, error } = useAnswer(`GET /${kind}s`, {}, key);
  const rows = value ?? [];
  const columns: readonly Column<SecretOrConfig>[] = [
    {
      title: "Name",
      key: ({ Spec }) => Spec.Name,
      cell: ({ Spec }) => (kind === "config" ? <ConfigContent {...Spec} /> : Spec.Name),
    },
    {
      title: "Used by",
      cell: (object) => (
        <ServiceLinks
          of={swarm.services.filter((one) => usesObject(one, kind, object))}
          none="unused"
        />
      ),
    },
    ageColumn("Created", ({ CreatedAt }) => CreatedAt, now),
    actionsColumn((one) => objectActions(kind, one, swarm, caller?.Label ?? "")),
  ];
  return (
    <>
      <Title text={`${capitalize(kind)}s`}>
        <Actions of={[createObject(kind)]} />
      </Title>
      {rows.length > 0 && <p class="quiet">A {kind} can be removed once no service uses it.</p>}
      {error !== "" && <p class="banner">{error}</p>}
      {value && (
        <Table columns={columns} rows={rows} idOf={({ ID }) => ID} empty={`No ${kind}s.`} />
      )}
    </>
  );
}
