/** Generated from bitswap.proto by scripts/generate/protobuf.ts. */
// biome-ignore-all lint: generated
import {
  decodeMessage,
  encodeMessage,
  MaxLengthError,
  message,
  streamMessage,
} from 'protons-runtime';
export var WantlistEntry;
(function (WantlistEntry) {
  let _codec;
  WantlistEntry.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.cid != null) {
            w.uint32(10);
            w.bytes(obj.cid);
          }
          if (obj.priority != null) {
            w.uint32(16);
            w.int32(obj.priority);
          }
          if (obj.cancel != null) {
            w.uint32(24);
            w.bool(obj.cancel);
          }
          if (obj.sendDontHave != null) {
            w.uint32(40);
            w.bool(obj.sendDontHave);
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {};
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                obj.cid = reader.bytes();
                break;
              }
              case 2: {
                obj.priority = reader.int32();
                break;
              }
              case 3: {
                obj.cancel = reader.bool();
                break;
              }
              case 5: {
                obj.sendDontHave = reader.bool();
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                yield {
                  field: `${prefix}.cid`,
                  value: reader.bytes(),
                };
                break;
              }
              case 2: {
                yield {
                  field: `${prefix}.priority`,
                  value: reader.int32(),
                };
                break;
              }
              case 3: {
                yield {
                  field: `${prefix}.cancel`,
                  value: reader.bool(),
                };
                break;
              }
              case 5: {
                yield {
                  field: `${prefix}.sendDontHave`,
                  value: reader.bool(),
                };
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, WantlistEntry.codec());
  }
  WantlistEntry.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, WantlistEntry.codec(), opts);
  }
  WantlistEntry.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, WantlistEntry.codec(), opts);
  }
  WantlistEntry.stream = stream;
})(WantlistEntry || (WantlistEntry = {}));
export var Wantlist;
(function (Wantlist) {
  let _codec;
  Wantlist.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.entries != null && obj.entries.length > 0) {
            for (const value of obj.entries) {
              w.uint32(10);
              WantlistEntry.codec().encode(value, w);
            }
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {
            entries: [],
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                if (opts.limits?.entries != null && obj.entries.length === opts.limits.entries) {
                  throw new MaxLengthError(
                    'Decode error - repeated field "entries" had too many elements',
                  );
                }
                obj.entries.push(
                  WantlistEntry.codec().decode(reader, reader.uint32(), {
                    limits: opts.limits?.entries$,
                  }),
                );
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const obj = {
            entries: 0,
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                if (opts.limits?.entries != null && obj.entries === opts.limits.entries) {
                  throw new MaxLengthError(
                    'Streaming decode error - repeated field "entries" had too many elements',
                  );
                }
                for (const evt of WantlistEntry.codec().stream(
                  reader,
                  reader.uint32(),
                  `${prefix}.entries[]`,
                  {
                    limits: opts.limits?.entries$,
                  },
                )) {
                  yield {
                    ...evt,
                    index: obj.entries,
                  };
                }
                obj.entries++;
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, Wantlist.codec());
  }
  Wantlist.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, Wantlist.codec(), opts);
  }
  Wantlist.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, Wantlist.codec(), opts);
  }
  Wantlist.stream = stream;
})(Wantlist || (Wantlist = {}));
export var Block;
(function (Block) {
  let _codec;
  Block.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.prefix != null) {
            w.uint32(10);
            w.bytes(obj.prefix);
          }
          if (obj.data != null) {
            w.uint32(18);
            w.bytes(obj.data);
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {};
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                obj.prefix = reader.bytes();
                break;
              }
              case 2: {
                obj.data = reader.bytes();
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                yield {
                  field: `${prefix}.prefix`,
                  value: reader.bytes(),
                };
                break;
              }
              case 2: {
                yield {
                  field: `${prefix}.data`,
                  value: reader.bytes(),
                };
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, Block.codec());
  }
  Block.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, Block.codec(), opts);
  }
  Block.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, Block.codec(), opts);
  }
  Block.stream = stream;
})(Block || (Block = {}));
export var BlockPresence;
(function (BlockPresence) {
  let _codec;
  BlockPresence.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.cid != null) {
            w.uint32(10);
            w.bytes(obj.cid);
          }
          if (obj.type != null && obj.type !== 0) {
            w.uint32(16);
            w.int32(obj.type);
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {
            type: 0,
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                obj.cid = reader.bytes();
                break;
              }
              case 2: {
                obj.type = reader.int32();
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                yield {
                  field: `${prefix}.cid`,
                  value: reader.bytes(),
                };
                break;
              }
              case 2: {
                yield {
                  field: `${prefix}.type`,
                  value: reader.int32(),
                };
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, BlockPresence.codec());
  }
  BlockPresence.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, BlockPresence.codec(), opts);
  }
  BlockPresence.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, BlockPresence.codec(), opts);
  }
  BlockPresence.stream = stream;
})(BlockPresence || (BlockPresence = {}));
export var Message;
(function (Message) {
  let _codec;
  Message.codec = () => {
    if (_codec == null) {
      _codec = message(
        (obj, w, opts = {}) => {
          if (opts.lengthDelimited !== false) {
            w.fork();
          }
          if (obj.wantlist != null) {
            w.uint32(10);
            w.bytes(obj.wantlist);
          }
          if (obj.blocks != null && obj.blocks.length > 0) {
            for (const value of obj.blocks) {
              w.uint32(26);
              Block.codec().encode(value, w);
            }
          }
          if (obj.presences != null && obj.presences.length > 0) {
            for (const value of obj.presences) {
              w.uint32(34);
              BlockPresence.codec().encode(value, w);
            }
          }
          if (opts.lengthDelimited !== false) {
            w.ldelim();
          }
        },
        (reader, length, opts = {}) => {
          const obj = {
            blocks: [],
            presences: [],
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                obj.wantlist = reader.bytes();
                break;
              }
              case 3: {
                if (opts.limits?.blocks != null && obj.blocks.length === opts.limits.blocks) {
                  throw new MaxLengthError(
                    'Decode error - repeated field "blocks" had too many elements',
                  );
                }
                obj.blocks.push(
                  Block.codec().decode(reader, reader.uint32(), {
                    limits: opts.limits?.blocks$,
                  }),
                );
                break;
              }
              case 4: {
                if (
                  opts.limits?.presences != null &&
                  obj.presences.length === opts.limits.presences
                ) {
                  throw new MaxLengthError(
                    'Decode error - repeated field "presences" had too many elements',
                  );
                }
                obj.presences.push(
                  BlockPresence.codec().decode(reader, reader.uint32(), {
                    limits: opts.limits?.presences$,
                  }),
                );
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
          return obj;
        },
        function* (reader, length, prefix, opts = {}) {
          const obj = {
            blocks: 0,
            presences: 0,
          };
          const end = length == null ? reader.len : reader.pos + length;
          while (reader.pos < end) {
            const tag = reader.uint32();
            switch (tag >>> 3) {
              case 1: {
                yield {
                  field: `${prefix}.wantlist`,
                  value: reader.bytes(),
                };
                break;
              }
              case 3: {
                if (opts.limits?.blocks != null && obj.blocks === opts.limits.blocks) {
                  throw new MaxLengthError(
                    'Streaming decode error - repeated field "blocks" had too many elements',
                  );
                }
                for (const evt of Block.codec().stream(
                  reader,
                  reader.uint32(),
                  `${prefix}.blocks[]`,
                  {
                    limits: opts.limits?.blocks$,
                  },
                )) {
                  yield {
                    ...evt,
                    index: obj.blocks,
                  };
                }
                obj.blocks++;
                break;
              }
              case 4: {
                if (opts.limits?.presences != null && obj.presences === opts.limits.presences) {
                  throw new MaxLengthError(
                    'Streaming decode error - repeated field "presences" had too many elements',
                  );
                }
                for (const evt of BlockPresence.codec().stream(
                  reader,
                  reader.uint32(),
                  `${prefix}.presences[]`,
                  {
                    limits: opts.limits?.presences$,
                  },
                )) {
                  yield {
                    ...evt,
                    index: obj.presences,
                  };
                }
                obj.presences++;
                break;
              }
              default: {
                reader.skipType(tag & 7);
                break;
              }
            }
          }
        },
      );
    }
    return _codec;
  };
  function encode(obj) {
    return encodeMessage(obj, Message.codec());
  }
  Message.encode = encode;
  function decode(buf, opts) {
    return decodeMessage(buf, Message.codec(), opts);
  }
  Message.decode = decode;
  function stream(buf, opts) {
    return streamMessage(buf, Message.codec(), opts);
  }
  Message.stream = stream;
})(Message || (Message = {}));
