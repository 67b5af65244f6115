/** The types of the events that an agent records. answers/events.ts lists them with their data. */
import type { EventData } from './answers/events.ts';

export type EventType = keyof EventData;

/** Any event; `type` tells what `data` holds. */
export type TypedEvent = {
  [Type in EventType]: { readonly type: Type; readonly data: EventData[Type] };
}[EventType];

/** Records an event. */
export type EmitEvent = <Type extends EventType>(type: Type, data: EventData[Type]) => void;
