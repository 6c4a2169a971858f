import { expectStory } from '@lockd/example-support/story';

expectStory(new URL('../main.ts', import.meta.url));
