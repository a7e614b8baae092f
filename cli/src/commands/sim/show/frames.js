// Turns a story (the record of a scene or simulator run) into frames, each of which can be drawn by itself.
// The story's types mirror those in consensus/sim/src/scene/story.rs.

/**
 * @typedef {{kind: string, member: number, text: string, peer?: number, message?: number,
 *   why?: string}} StoryEvent
 * @typedef {{role: string, facts: [string, string][], decided: string[] | null}} MemberState
 * @typedef {{id: string, label: string, column: number, row: number, after: string[], is_firm: boolean,
 *   work?: number}} Vertex
 * @typedef {{line: number, note: string, told: {head: string, lines: string[]}[], events: StoryEvent[],
 *   states: MemberState[], graph?: Vertex[], background?: StoryEvent[], is_defence?: boolean}} Step
 * @typedef {{protocol: string, cast: string[], steps: Step[], result: string, advice?: string[]}} Act
 * @typedef {{name: string, title: string, subject?: string, acts: Act[], shows: string, unmet: string[],
 *   warnings?: string[]}} Story
 * @typedef {{id?: number, text: string, from: number, to: number, isNew: boolean, outcome: string}} DrawnMessage
 * @typedef {{act: Act, step: Step, before?: Step, number: number, address: string, messages: DrawnMessage[]}} Frame
 */

/**
 * Returns one frame per step. As in the CLI's output, only steps with narration get their own number.
 * @param {Story} story
 */
export function framesOf(story) {
  /** @type {Frame[]} */
  const frames = [];
  let number = 0;
  let silentSteps = -1;
  for (const act of story.acts) {
    /** @type {DrawnMessage[]} */
    let messages = [];
    for (const [index, step] of act.steps.entries()) {
      messages = messagesOf(step, messages);
      if (step.told.length > 0) {
        number += 1;
        silentSteps = 0;
      } else {
        silentSteps += 1;
      }
      const address = silentSteps > 0 ? `${number}.${silentSteps}` : `${number}`;
      frames.push({ act, step, number, address, before: act.steps[index - 1], messages });
    }
  }
  return frames;
}

/**
 * Returns the messages that move or wait during a step.
 * @param {Step} step
 * @param {DrawnMessage[]} previous the messages of the previous step
 */
function messagesOf(step, previous) {
  const waiting = previous.filter(({ outcome }) => outcome === "send" || outcome === "delay");
  const messages = new Map(waiting.map((one) => [one.id, { ...one, isNew: false }]));
  for (const { kind, member, peer, text, message: id } of step.events) {
    if (peer === undefined) continue;
    const route = { id, text, from: member, to: peer, isNew: true };
    const known = messages.get(id);
    if (kind === "send") messages.set(id, { ...route, outcome: kind });
    else if (kind === "operate") messages.set(id, { ...route, outcome: "receive" });
    else if (known) known.outcome = kind;
    else if (kind === "receive") messages.set(id, { ...route, from: peer, to: member, outcome: kind });
  }
  return [...messages.values()];
}
