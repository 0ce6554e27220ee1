# What the .proto files do not say about HTTP. make generate merges this into openapi.yaml.

info:
  description: >-
    Publish an engine's transactions, and read them back. Amounts and 64-bit integers are strings. An error has a gRPC code and a message.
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
        Last-Event-ID:
          name: Last-Event-ID
          in: header
          description: It overrides after.
          schema: {type: string}
      responses:
        "200":
          description: >-
            Server-sent events. The data of each is a FeedTransaction as JSON, and its id is the position.
            An event named position has no events, and one named error has a Status.
          content:
            application/json: null
            text/event-stream:
              schema: {type: string}
        "204":
          description: With untilNow, no event follows Last-Event-ID.
  /v1/sql:
    post:
      tags: [Sql]
      description: >-
        Query runs one read-only statement in PostgreSQL's dialect. A body that is not JSON is the statement itself.
        The statement is cancelled after a minute, or when the caller hangs up. A result of more than 100,000 rows or 16 MiB is refused.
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
      description: A key that countinghouse up has printed. It needs none on loopback.
  schemas:
    SqlRequest:
      type: object
      required: [sql]
      properties:
        sql: {type: string}
        parameters:
          type: array
          description: The values of $1, $2 and so on.
          items: {type: string, nullable: true}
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
