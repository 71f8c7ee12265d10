import type { JSX } from "preact";
import { hostAccessLines } from "../../contract/views/host-access.ts";
import { effectLines } from "../../client/views/plan-effects.ts";
import { extraChanges, shortImage } from "../../contract/views/service-changes.ts";
import { withUnits } from "../../contract/views/spec-changes.ts";
import { counted } from "../../lib/counted.ts";
import { quotaLines } from "../../contract/api/quotas.ts";
import type { ServiceChange, StackPlan } from "../../contract/api/stack-types.ts";

/** A line of the diff: added, removed, changed, or a remark. */
export type Line = readonly [sign: "+" | "-" | "~" | "", text: string];

const CLASSES = { "+": "added", "-": "removed", "~": "changed", "": "quiet" } as const;

function tasksText({ Tasks }: ServiceChange): string {
  const placed = Tasks.Placements.map((one) => `${one.Tasks} on ${one.Hostname}`);
  const parts = [
    Tasks.Kept > 0 && `${Tasks.Kept} kept`,
    Tasks.Replaced > 0 && `${Tasks.Replaced} replaced`,
    Tasks.Removed > 0 && `${Tasks.Removed} removed`,
    placed.length > 0 && `${placed.join(", ")} started`,
  ];
  return `tasks: ${parts.filter(Boolean).join("; ") || "none"}`;
}

function serviceLines(change: ServiceChange): readonly Line[] {
  const { Action, Name, Spec, Fields, Tasks } = change;
  const image = shortImage(Spec.TaskTemplate.ContainerSpec?.Image ?? "");
  const changes = Action === "create" ? extraChanges(undefined, Spec) : Fields;
  const fields = changes
    .map(withUnits)
    .flatMap(({ Field, Before, After, Entries }): Line[] => [
      ...(Before === undefined ? [] : [["-", `  ${Field}: ${Before}`] as const]),
      ...(After === undefined ? [] : [["+", `  ${Field}: ${After}`] as const]),
      ...(Entries === undefined ? [] : [["~", `  ${Field}: ${Entries}`] as const]),
    ]);
  const waiting: Line = [
    "~",
    `  ${counted(Tasks.Waiting, "task")} would wait: ${Tasks.Explanation}`,
  ];
  return [
    Action === "create" ? ["+", `service ${Name} (${image})`] : ["~", `service ${Name}`],
    ...fields,
    ...hostAccessLines(change.HostAccess).map((text): Line => ["~", `  ${text}`]),
    ["", `  ${tasksText(change)}`],
    ...(Tasks.Preempted
      ? [
          [
            "~",
            `  ${counted(Tasks.Preempted, "task")} with a lower priority would be preempted`,
          ] as const,
        ]
      : []),
    ...(Tasks.Waiting > 0 ? [waiting] : []),
  ];
}

/** The changes of a plan. `onRevert` is given for an edit that keeps what was changed outside the files. */
export function PlanDiff({
  plan,
  onRevert,
}: {
  readonly plan: StackPlan;
  readonly onRevert?: () => void;
}): JSX.Element {
  const lines: readonly Line[] = [
    ...plan.Objects.map(({ Action, Kind, Name }): Line =>
      Action === "create" ? ["+", `${Kind} ${Name}`] : ["~", `${Kind} ${Name}: other content`],
    ),
    ...plan.Services.flatMap(serviceLines),
    ...quotaLines(plan.Services.flatMap(({ Tasks }) => Tasks.Quota ?? [])).map((text): Line => [
      "",
      text,
    ]),
    ...plan.Removed.map((name): Line => ["-", `service ${name}`]),
    ...effectLines(plan).map(([mark, text]): Line => [mark === "!" ? "-" : mark, text]),
  ];
  if (lines.length > 0) return <DiffLines lines={lines} />;
  if (!onRevert) return <p>Nothing would change but the stored files.</p>;
  return (
    <>
      <p>
        Your edits change no service. After an aborted release, a rollback or a scaling, the
        services can still differ from these files.
      </p>
      <div>
        <button type="button" onClick={onRevert}>
          Plan all that the files say
        </button>
      </div>
    </>
  );
}

/** Lines with the colours of their signs. */
export function DiffLines({ lines }: { readonly lines: readonly Line[] }): JSX.Element {
  return (
    <ol class="diff">
      {lines.map(([sign, text], at) => (
        <li key={at} class={CLASSES[sign]}>
          {sign || " "} {text}
        </li>
      ))}
    </ol>
  );
}
