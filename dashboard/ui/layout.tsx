import type { ComponentChildren, JSX } from "preact";
import type { Action } from "../actions/action.ts";
import { usePage } from "../page-context.ts";

/** The buttons of the actions that the user's role allows, after `children`. */
export function Actions({
  of,
  children,
}: {
  readonly of: readonly Action[];
  readonly children?: ComponentChildren;
}): JSX.Element {
  const { may, begin, isLive } = usePage();
  return (
    <span class="actions">
      {children}
      {of
        .filter(({ needs }) => may(needs))
        .map((action) => (
          <button
            key={action.label}
            type="button"
            class={action.isDestructive ? "danger" : ""}
            title={action.title}
            disabled={!isLive}
            onClick={() => begin(action)}
          >
            {action.label}
          </button>
        ))}
    </span>
  );
}

/** The top of a screen: its title, a state beside it, a line below it, and its buttons. */
export function Title(props: {
  readonly text: string;
  readonly state?: ComponentChildren;
  readonly about?: ComponentChildren;
  readonly children?: ComponentChildren;
}): JSX.Element {
  return (
    <div class="title">
      <div>
        <h1>{props.text}</h1>
        {props.state}
        {props.about && <p class="quiet">{props.about}</p>}
      </div>
      {props.children}
    </div>
  );
}

/** A box with a heading, and `tools` beside that. */
export function Card(props: {
  readonly title: string;
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <section class="card">
      <div class="heading">
        <h2>{props.title}</h2>
        {props.tools}
      </div>
      {props.children}
    </section>
  );
}

/** Named values, each with any number of lines. Those without a line are left out. */
export function Facts(props: {
  readonly of: Readonly<Record<string, readonly ComponentChildren[]>>;
}): JSX.Element {
  const facts = Object.entries(props.of).map(([name, all]) => [name, all.filter(Boolean)] as const);
  return (
    <dl class="facts">
      {facts
        .filter(([, lines]) => lines.length > 0)
        .map(([name, lines]) => (
          <div key={name}>
            <dt>{name}</dt>
            {lines.map((line, at) => (
              <dd key={at}>{line}</dd>
            ))}
          </div>
        ))}
    </dl>
  );
}

export function Filter(props: {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}): JSX.Element {
  const { label, value, onChange } = props;
  return (
    <input
      type="search"
      placeholder={label}
      aria-label={label}
      value={value}
      onInput={(event) => onChange(event.currentTarget.value)}
    />
  );
}

/** The screen of an object that does not exist. `kind` is also the address of their list. */
export function Missing({ kind, name }: Record<"kind" | "name", string>): JSX.Element {
  return (
    <Title
      text={`No ${kind} is called ${name}`}
      about={
        <>
          It may have been removed. <a href={`#/${kind}s`}>See all {kind}s</a>
        </>
      }
    />
  );
}
