# What the .proto files do not say about HTTP. make generate merges this into openapi.yaml, and lab/wiregen then
# adds the forms of values.

info:
  description: >-
    Publish an engine's transactions, and read them back. In answers, amounts and 64-bit integers are strings. In requests they may be
    numbers too, which are read digit for digit. A request may also name its fields as sidecar.proto does, give null for a field that it
    leaves out, and have the Content-Encoding gzip. An unknown field or parameter is refused. Expect new fields and values in answers.
    A server leaves out the routes that it lacks: only countinghouse up has SQL and the overview.
servers:
  - url: /
security:
  - {}
  - key: []
paths:
  /v1/feed:
    get:
      parameters:
        batches: null
        ownPositions: null
        after:
          description: >-
            A position, a global sequence number, a time as in RFC 3339, a date, "oldest" for the oldest record that is not trimmed,
            or "now". Leave it out for the beginning.
        instruments: {description: Commas separate names too., schema: {items: {minLength: 1}}}
        instrument:
          name: instrument
          in: query
          description: More instruments, whose names may have commas.
          schema: {type: array, items: {type: string, minLength: 1}}
        accounts: {schema: {items: {pattern: '^[0-9]+$'}}}
        accountTexts: {description: 'More accounts, by their textual ids. Commas separate them too.', schema: {items: {minLength: 1}}}
        accountText:
          name: accountText
          in: query
          description: More accounts, whose textual ids may have commas.
          schema: {type: array, items: {type: string, minLength: 1}}
        types: {schema: {items: {minLength: 1}}}
        clusters: {schema: {items: {minLength: 1}}}
        Last-Event-ID:
          name: Last-Event-ID
          in: header
          description: It overrides after.
          schema: {type: string}
      responses:
        "200":
          description: >-
            Server-sent events, each a StreamEvent. The stream ends only with untilNow, or after an event named error.
            After any other end, call again with the last position.
          content:
            application/json: null
            text/event-stream:
              schema: {type: string}
              x-oai-itemSchema: {$ref: '#/components/schemas/StreamEvent'}
        "204":
          description: With untilNow, no event follows Last-Event-ID.
  /v1/fills:
    get:
      parameters:
        account: {description: A number or a text. Give this or accountText., schema: {minLength: 1}}
        accountText: {schema: {minLength: 1}}
        instrument: {description: Leave it out for all instruments., schema: {minLength: 1}}
        limit: {description: 0 or none for 50., schema: {minimum: 0, maximum: 1000}}
        before: {description: The next of the previous page.}
        since: {description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.', schema: {minLength: 1}}
        until: {description: Only before this time., schema: {minLength: 1}}
  /v1/trades:
    get:
      parameters:
        tradeId: {description: A number or a text. Give this or tradeText. With neither it finds the trades of the instrument., schema: {minLength: 1}}
        tradeText: {schema: {minLength: 1}}
        instrument: {description: Leave it out for all instruments., schema: {minLength: 1}}
        limit: {description: 0 or none for 50., schema: {minimum: 0, maximum: 1000}}
        before: {description: The next of the previous page.}
        since: {description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.', schema: {minLength: 1}}
        until: {description: Only before this time., schema: {minLength: 1}}
  /v1/order-events:
    get:
      parameters:
        orderId: {description: A number or a text. Give this or orderText., schema: {minLength: 1}}
        orderText: {schema: {minLength: 1}}
        instrument: {description: Leave it out for all instruments., schema: {minLength: 1}}
        limit: {description: 0 or none for 50., schema: {minimum: 0, maximum: 1000}}
        before: {description: The next of the previous page.}
        since: {description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.', schema: {minLength: 1}}
        until: {description: Only before this time., schema: {minLength: 1}}
  /v1/transfers:
    get:
      parameters:
        account: {description: A number or a text. Give this or accountText., schema: {minLength: 1}}
        accountText: {schema: {minLength: 1}}
        limit: {description: 0 or none for 50., schema: {minimum: 0, maximum: 1000}}
        before: {description: The next of the previous page.}
        since: {description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.', schema: {minLength: 1}}
        until: {description: Only before this time., schema: {minLength: 1}}
  /v1/order-states:
    get:
      parameters:
        account: {description: A number or a text. Give this or orderId., schema: {minLength: 1}}
        orderId: {description: A number or a text., schema: {minLength: 1}}
        clientOrderId: {description: A number or a text. It needs account., schema: {minLength: 1}}
        instrument: {description: Leave it out for all instruments., schema: {minLength: 1}}
        limit: {description: 0 or none for 50., schema: {minimum: 0, maximum: 1000}}
        before: {description: The next of the previous page.}
        since: {description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.', schema: {minLength: 1}}
        until: {description: Only before this time., schema: {minLength: 1}}
  /v1/holdings:
    get:
      parameters:
        account: {required: true, schema: {minLength: 1}}
  /v1/depth:
    get:
      parameters:
        instrument: {required: true, schema: {minLength: 1}}
        limit: {schema: {minimum: 0, maximum: 5000}}
  /v1/sql:
    post:
      tags: [Sql]
      description: >-
        Query runs one read-only statement in PostgreSQL's dialect. A body that is not JSON is the statement itself.
        The statement is cancelled after a minute, or when the caller hangs up. JSON of more than 100,000 rows or 16 MiB is refused. A longer CSV is sent in parts for up to 15 minutes, and a failure then breaks the connection.
      operationId: Sql_Query
      parameters:
        - name: format
          in: query
          description: In CSV, an apostrophe marks each text that a spreadsheet would compute or change.
          schema: {type: string, enum: [json, csv]}
        - name: raw
          in: query
          description: Only for CSV. It leaves out those apostrophes.
          schema: {type: boolean}
        - name: maxRows
          in: query
          description: Only for JSON. A longer or too large result is then cut, and has truncated set.
          schema: {type: integer, minimum: 1, maximum: 100000}
        - name: timeZone
          in: query
          description: Such as Asia/Shanghai, or 8 for the hours ahead of UTC. Times are read and shown in it.
          schema: {type: string}
        - name: skipClusters
          in: query
          description: Clusters to leave out, with commas between them.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SqlRequest'}
          text/plain:
            schema: {type: string}
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SqlResult'}
            text/csv:
              schema: {type: string}
        default:
          description: Default error response
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Status'}
  /v1/overview:
    get:
      tags: [Overview]
      description: Get says whether all is well, and how far each engine is.
      operationId: Overview_Get
      responses:
        "200":
          description: OK, also if there are problems.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Overview'}
        default:
          description: Default error response
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Status'}
components:
  securitySchemes:
    key:
      type: http
      scheme: bearer
      description: A key that countinghouse up has printed. On loopback, root and the user who runs it need none.
  schemas:
    GoogleProtobufAny: null
    Status:
      description: An error.
      required: [code, message]
      properties:
        code:
          description: |-
            The code of gRPC, which says more than the status of HTTP.
              3   INVALID_ARGUMENT     400
              4   DEADLINE_EXCEEDED    504
              5   NOT_FOUND            404
              6   ALREADY_EXISTS       409
              7   PERMISSION_DENIED    403
              8   RESOURCE_EXHAUSTED   429
              9   FAILED_PRECONDITION  400
              10  ABORTED              409
              11  OUT_OF_RANGE         410
              12  UNIMPLEMENTED        501
              14  UNAVAILABLE          503
              15  DATA_LOSS            409
              16  UNAUTHENTICATED      401
            Any other has the status 500.
        message:
          description: For a person. It may change.
        details:
          description: For a program.
          items:
            $ref: null
            oneOf: [{$ref: '#/components/schemas/Refusal'}, {$ref: '#/components/schemas/PositionError'}]
    Refusal:
      type: object
      description: Says how far a request to publish or list has got. A field other than index is left out if it is 0.
      required: ['@type', cause]
      properties:
        '@type': {type: string, enum: [type.googleapis.com/countinghouse.sidecar.v1.Refusal]}
        index: {type: integer, description: 'The place of the refused transaction in the request, from 0. It is absent if no single transaction is at fault.'}
        taken: {type: integer, description: 'How many transactions are stored, from the first on. It can be less than index.'}
        cause: {type: string, description: 'The message, without the sequence number before it.'}
        last: {type: string, pattern: '^[0-9]+$', description: The number of the last published transaction.}
        run: {type: string, pattern: '^[0-9]+$', description: As in SidecarStatus. It and last are absent if the request could not be decoded.}
    PositionError:
      type: object
      description: Says why the feed cannot go on from a position.
      required: ['@type', reason]
      properties:
        '@type': {type: string, enum: [type.googleapis.com/countinghouse.feed.v1.PositionError]}
        reason: {type: string, enum: [trimmed, rewritten]}
        resume: {type: string, description: 'The position from which the feed can go on, if that is known.'}
        lake: {type: string, description: Where trimmed records are.}
        cluster: {type: string, description: 'In the common feed, the cluster that cannot go on.'}
    StreamEvent:
      description: A server-sent event of the feed, whose data is JSON. Its id is the position. One named position has no events.
      oneOf:
        - type: object
          required: [id, data]
          properties:
            event: {type: string, enum: [position]}
            id: {type: string}
            data: {$ref: '#/components/schemas/FeedTransaction'}
        - type: object
          required: [event, data]
          properties:
            event: {type: string, enum: [error]}
            data: {$ref: '#/components/schemas/Status'}
    FeedBatch: null
    FeedTransaction:
      properties:
        batch: null
        more: {description: Always false over HTTP.}
    SidecarTransaction:
      required: [sequence, events]
      properties:
        events: {minItems: 1, maxItems: 65536}
    SidecarEvent:
      description: It has exactly one body, such as trade or order. The others are left out.
    SidecarListing: {required: [instrument]}
    SidecarTrade: {required: [price]}
    SidecarOther: {required: [kind]}
    SidecarAccountOpened: {required: [participant]}
    SidecarTransfer: {required: [amount]}
    SidecarAdjustment: {required: [amount, reason]}
    SidecarSettlement: {required: [day, price]}
    SqlRequest:
      type: object
      required: [sql]
      additionalProperties: false
      properties:
        sql: {type: string}
        parameters:
          type: array
          description: The values of $1, $2 and so on.
          items: {oneOf: [{type: string, nullable: true}, {type: number}, {type: boolean}]}
    SqlResult:
      type: object
      required: [columns, rows, truncated]
      properties:
        columns:
          type: array
          items: {$ref: '#/components/schemas/SqlColumn'}
        rows:
          type: array
          description: Each value is its exact text, or null.
          items:
            type: array
            items: {type: string, nullable: true}
        truncated:
          type: boolean
          description: Rows are missing. That happens only with maxRows.
    SqlColumn:
      type: object
      required: [name, type]
      properties:
        name: {type: string}
        type:
          type: string
          description: PostgreSQL's name, such as text, int8, numeric or timestamptz.
    Overview:
      type: object
      required: [time, problems, clusters, hasSql]
      properties:
        time: {type: string, description: Unix nanoseconds.}
        problems:
          type: array
          description: What needs attention. It is empty if all is well.
          items: {type: string}
        clusters:
          type: array
          items: {$ref: '#/components/schemas/OverviewCluster'}
        hasSql: {type: boolean, description: The SQL server answers.}
        disk: {$ref: '#/components/schemas/OverviewDisk'}
    OverviewCluster:
      type: object
      required: [name, state]
      properties:
        name: {type: string}
        state:
          type: string
          description: >-
            running, starting or down; ended if only its lake is left, as of imported trades; elsewhere if another process writes it.
        status: {$ref: '#/components/schemas/SidecarStatus'}
    OverviewDisk:
      type: object
      description: Of the file systems that hold records, the one with the least room.
      required: [freeBytes, totalBytes]
      properties:
        freeBytes: {type: string}
        totalBytes: {type: string}
