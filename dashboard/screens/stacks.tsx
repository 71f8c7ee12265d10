import type { JSX } from "preact";
import { capitalize } from "../../lib/ago.ts";
import { shellWord } from "../../lib/words.ts";
import { dependencyText, stacksOf, type Member, type Stack } from "../../client/views/stacks.ts";
import type { Swarm } from "../../client/views/swarm.ts";
import type { Finding } from "../../lib/docker-api/skep-types.ts";
import { serviceLink, stackLink } from "../route.ts";
import { Command } from "./command.tsx";
import { Findings } from "./findings.tsx";

/** Most stacks drawn; each has an address of its own. */
const STACKS_MAX = 100;

function MemberCard({ member, stack }: { member: Member; stack: string }): JSX.Element {
  const { name, shortName, dependencies, waits, isHeld, running, goal } = member;
  return (
    <li class={`member ${waits === "" ? "" : "waits"}`}>
      <a href={serviceLink(name)}>{shortName}</a>
      <b>{goal === 0 ? "" : `${running}/${goal}`}</b>
      {waits !== "" && !isHeld && <p>{capitalize(waits)}</p>}
      {dependencies.length > 0 && (
        <ul>
          {dependencies.map((dependency) => (
            <li key={dependency.Service} class={`dependency ${dependency.Met ? "met" : "unmet"}`}>
              {dependencyText(dependency, stack)}
            </li>
          ))}
        </ul>
      )}
    </li>
  );
}

/** The services of a stack from left to right, in the order in which their dependencies let them start. */
function Steps({ stack }: { readonly stack: Stack }): JSX.Element {
  const { name, steps, waitsFor } = stack;
  return (
    <>
      <p class={waitsFor.length === 0 ? "quiet" : ""}>
        {waitsFor.length === 0
          ? "Everything runs."
          : `The deployment waits for ${waitsFor.join(", ")}.`}
      </p>
      <ol class="steps">
        {steps.map((members, at) => (
          <li key={at}>
            <ul>
              {members.map((member) => (
                <MemberCard key={member.name} member={member} stack={name} />
              ))}
            </ul>
          </li>
        ))}
      </ol>
    </>
  );
}

/** All stacks, with what each waits for. */
export function StacksScreen({ swarm }: { readonly swarm: Swarm }): JSX.Element {
  const stacks = stacksOf(swarm);
  return (
    <>
      <h1>Stacks</h1>
      {stacks.length === 0 && (
        <>
          <p class="quiet">No stacks yet. A Compose file becomes one with:</p>
          <Command text="swarm stack deploy --compose-file compose.yaml NAME" />
        </>
      )}
      {stacks.slice(0, STACKS_MAX).map((stack) => (
        <section key={stack.name}>
          <h2>
            <a href={stackLink(stack.name)}>{stack.name}</a>
          </h2>
          <Steps stack={stack} />
        </section>
      ))}
      {stacks.length > STACKS_MAX && <p class="quiet">and {stacks.length - STACKS_MAX} more</p>}
    </>
  );
}

/** One stack, with what is wrong in it. */
export function StackScreen(props: {
  readonly name: string;
  readonly swarm: Swarm;
  readonly findings: readonly Finding[];
}): JSX.Element {
  const { name, swarm, findings } = props;
  const stack = stacksOf(swarm).find((one) => one.name === name);
  if (!stack)
    return (
      <>
        <h1>No stack is called {name}</h1>
        <p>
          It may have been removed. <a href="#/stacks">See all stacks</a>
        </p>
      </>
    );
  const names = new Set(stack.steps.flat().map((member) => member.name));
  return (
    <>
      <h1>{name}</h1>
      <Findings
        findings={findings.filter(
          ({ Subject }) => Subject.Kind === "service" && names.has(Subject.Name),
        )}
      />
      <Steps stack={stack} />
      <Command text={`swarm stack ps ${shellWord(name)}`} />
    </>
  );
}
