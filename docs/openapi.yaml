openapi: 3.1.0
info:
  title: lockd HTTP API
  version: "1"
  summary: Locks that belong to a secret key and a lease.
  description: |
    Every node serves this API on its client port. Every request is safe to repeat. After status 503 or no response,
    send the same request to any node.

    Later versions may add fields to responses. Unknown fields in requests get status 400. A wrong path gets 404, and a
    wrong method 405.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: http://127.0.0.1:7101
    description: The first node of a local cluster
security:
  - {}
  - authToken: []

paths:
  /v1/acquire:
    post:
      operationId: acquire
      summary: Acquire a lock
      description: |
        If the key already holds the lock, a repeat extends it and returns the same fencing token. If the key waits, a
        repeat keeps its place in the queue and restarts `waitMs`. If you give up, send a release.

        If the connection of a waiting request closes, the request keeps its place in the queue until `waitMs` ends, but
        is skipped whenever the lock becomes free. Repeat the request within that time to continue from the same place.
        A client that closes its sending side after the request, as `nc -N` does, gets 503 instead of waiting.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/AcquireRequest" }
      responses:
        "200": { $ref: "#/components/responses/Held" }
        "400": { $ref: "#/components/responses/BadInput" }
        "401": { $ref: "#/components/responses/NoAuthToken" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Busy" }
        "410": { $ref: "#/components/responses/Ended" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/NotJson" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/extend:
    post:
      operationId: extend
      summary: Extend a lease
      description: Makes the lease last at least `leaseMs` from now. It never shortens a lease or revives a lock.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ExtendRequest" }
      responses:
        "200": { $ref: "#/components/responses/Held" }
        "400": { $ref: "#/components/responses/BadInput" }
        "401": { $ref: "#/components/responses/NoAuthToken" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "410": { $ref: "#/components/responses/Ended" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/NotJson" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/release:
    post:
      operationId: release
      summary: Release a lock, or cancel a wait
      description: Afterwards the key cannot acquire this lock.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ReleaseRequest" }
      responses:
        "200":
          description: The key neither holds the lock nor waits for it.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Release" }
        "400": { $ref: "#/components/responses/BadInput" }
        "401": { $ref: "#/components/responses/NoAuthToken" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/NotJson" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/lock:
    get:
      operationId: inspect
      summary: Show the holders and waiters of a lock
      description: The read is linearizable. A free lock has no holders. The response never contains a key. HEAD returns only the headers.
      parameters:
        - name: name
          in: query
          required: true
          schema: { $ref: "#/components/schemas/Name" }
      responses:
        "200":
          description: The state of the lock.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Lock" }
        "400": { $ref: "#/components/responses/BadInput" }
        "401": { $ref: "#/components/responses/NoAuthToken" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "503": { $ref: "#/components/responses/Unavailable" }

components:
  securitySchemes:
    authToken:
      type: http
      scheme: bearer
      description: Required if the nodes were started with auth tokens or an access file.

  responses:
    Held:
      description: The key holds the lock.
      content:
        application/json:
          schema: { $ref: "#/components/schemas/Grant" }
    BadInput:
      description: "`LOCKD_INVALID`: the input is wrong, or a repeat has another `mode` or `permits`."
      content: &error
        application/json:
          schema: { $ref: "#/components/schemas/Error" }
    NoAuthToken:
      description: "`LOCKD_UNAUTHORIZED`: the auth token is missing or wrong."
      content: *error
    Forbidden:
      description: "`LOCKD_UNAUTHORIZED`: the credential lacks a right for this lock, or the node refuses the client's certificate, origin or host name."
      content: *error
    Busy:
      description: "`LOCKD_BUSY`: the lock is taken, also after `waitMs`. The key may try again."
      content: *error
    Ended:
      description: "`LOCKD_NOT_HELD`: the key's lock was released, has expired or was stolen. Acquire with a new key."
      content: *error
    TooLarge:
      description: "`LOCKD_LIMIT`: the body has more than 32 KiB."
      content: *error
    NotJson:
      description: "`LOCKD_INVALID`: the `Content-Type` is not `application/json`."
      content: *error
    Unavailable:
      description: There is no quorum, a limit is reached, the node is stopping, or a waiting client has half-closed its connection. Send the same request to any node.
      content: *error

  schemas:
    Name:
      type: string
      description: The name of the lock, with at most 512 bytes in UTF-8.
      minLength: 1
      maxLength: 512
      examples: ["invoice:7"]
    Key:
      type: string
      description: The secret of one acquisition. Generate a new random key, such as a UUID, for each acquisition.
      minLength: 16
      maxLength: 256
    LeaseMs:
      type: integer
      description: The lock expires after this time, unless it is extended.
      minimum: 250
      maximum: 604800000
    Metadata:
      type: object
      description: Shown to other clients. Keys and values have at most 4,096 characters in total.
      maxProperties: 32
      additionalProperties: { type: string }
    Token:
      type: string
      description: The fencing token. Compare tokens as 64-bit integers, not as text.
      pattern: "^[0-9]+$"
    Session:
      type: string
      description: The ID of the session, or of the keyed lock.
      pattern: "^[0-9]+$"
    Mode:
      type: string
      enum: [exclusive, shared, permit]
    Since:
      type: integer
      format: int64
      description: Milliseconds since 1970, accurate to a few seconds.

    AcquireRequest:
      type: object
      required: [name, key, leaseMs]
      additionalProperties: false
      properties:
        name: { $ref: "#/components/schemas/Name" }
        key: { $ref: "#/components/schemas/Key" }
        leaseMs: { $ref: "#/components/schemas/LeaseMs" }
        waitMs:
          type: integer
          description: How long the request waits in the queue if the lock is taken. The default is 0.
          minimum: 0
          maximum: 300000
        mode:
          type: string
          description: The default is `exclusive`.
          enum: [exclusive, shared]
        permits:
          type: integer
          description: Takes one permit of a semaphore that has this limit. It cannot be combined with the shared mode.
          minimum: 1
          maximum: 100000
        metadata: { $ref: "#/components/schemas/Metadata" }
    ExtendRequest:
      type: object
      required: [name, key, leaseMs]
      additionalProperties: false
      properties:
        name: { $ref: "#/components/schemas/Name" }
        key: { $ref: "#/components/schemas/Key" }
        leaseMs: { $ref: "#/components/schemas/LeaseMs" }
    ReleaseRequest:
      type: object
      required: [name, key]
      additionalProperties: false
      properties:
        name: { $ref: "#/components/schemas/Name" }
        key: { $ref: "#/components/schemas/Key" }

    Grant:
      type: object
      required: [token, validMs]
      properties:
        token: { $ref: "#/components/schemas/Token" }
        validMs:
          type: integer
          description: How long you may rely on the lock, counted from when you sent this request.
        slot:
          type: integer
          description: The slot of a permit, from 1 to `permits`.
    Release:
      type: object
      required: [released]
      properties:
        released:
          type: boolean
          description: Whether this request ended a hold. A repeat returns false.
    Lock:
      type: object
      required: [name, kind, limit, holders, waiters, holderCount, waiterCount, index]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        kind: { type: string, enum: [lock, semaphore] }
        limit: { type: [integer, "null"], description: The limit of a semaphore. }
        holders:
          type: array
          description: The first 1,000 holders.
          items: { $ref: "#/components/schemas/Holder" }
        waiters:
          type: array
          description: The first 1,000 waiters, in the order of the queue.
          items: { $ref: "#/components/schemas/Waiter" }
        reservations:
          type: array
          description: The first 20 reservations. Absent if there are none.
          items: { $ref: "#/components/schemas/Reservation" }
        holderCount: { type: integer }
        waiterCount: { type: integer }
        reservationCount: { type: integer }
        completions:
          type: array
          description: The 20 latest completed keys of run-once jobs with this name. Absent if there are none.
          items:
            type: object
            required: [key, restMs]
            properties:
              key: { type: string }
              completedAt: { type: integer, format: int64, description: "The approximate Unix time, in milliseconds." }
              restMs: { type: integer, format: int64, description: The time until the record expires. }
        completionCount: { type: integer }
        latch:
          type: object
          description: The latch with this name. Absent if it has counted nothing.
          required: [counted, keys, restMs]
          properties:
            counted: { type: integer }
            keys: { type: array, items: { type: string }, description: The 20 latest keys. }
            restMs: { type: integer, format: int64, description: The time until the latch resets. }
        latchWaiters:
          type: array
          description: Up to 20 requests that wait for the latch. Absent if there are none.
          items:
            type: object
            required: [session, handle, count]
            properties:
              session: { $ref: "#/components/schemas/Session" }
              handle: { type: integer, format: int64 }
              count: { type: integer, description: The count that it waits for. }
              metadata: { $ref: "#/components/schemas/Metadata" }
              since: { $ref: "#/components/schemas/Since" }
              identity: { $ref: "#/components/schemas/Identity" }
        latchWaiterCount: { type: integer }
        semaphore:
          type: object
          description: The use of a semaphore, and the source of its limit.
          required: [taken, largestLimit]
          properties:
            taken: { type: integer, description: The permits that are held or reserved. }
            largestLimit: { type: integer, description: The largest limit among the holders and the first waiter. }
            limitFrom: { type: string, enum: [holder, waiter, reservation, setLimit] }
            session: { $ref: "#/components/schemas/Session" }
            handle:
              {
                type: integer,
                format: int64,
                description: "With `session`, the holder or waiter that imposes the limit.",
              }
        index: { type: string, pattern: "^[0-9]+$", description: The log index of this state. }
    Holder:
      type: object
      required: [session, handle, token, mode]
      properties:
        session: { $ref: "#/components/schemas/Session" }
        handle: { type: integer, format: int64, description: Identifies the request within its session. }
        token: { $ref: "#/components/schemas/Token" }
        mode: { $ref: "#/components/schemas/Mode" }
        metadata: { $ref: "#/components/schemas/Metadata" }
        since: { $ref: "#/components/schemas/Since" }
        identity: { $ref: "#/components/schemas/Identity" }
        permits: { type: integer, description: "The number of permits, if the holder has several." }
        isKeyed: { type: boolean, description: Whether the lock belongs to a key instead of a session. }
        restMs:
          {
            type: integer,
            format: int64,
            description: "The time until a keyed lock expires, accurate to a few seconds.",
          }
        isDisconnected:
          {
            type: boolean,
            description: "Whether the holder's session has no connection, or has not reached the present leader.",
          }
        waitsFor:
          type: array
          description: Other locks that the holder's session waits for.
          items:
            type: object
            required: [name, isCertain]
            properties:
              name: { $ref: "#/components/schemas/Name" }
              isCertain: { type: boolean, description: Whether the wait is known to be nested in this lock. }
              handle: { type: integer, format: int64, description: Identifies the waiting request within the session. }
              mode: { $ref: "#/components/schemas/Mode" }
              permits: { type: integer, description: "The number of permits, if it asks for several." }
              latchCount: { type: integer, description: "If `name` is a latch: the count that it waits for." }
              isStandby:
                { type: boolean, description: "Whether it waits for seven days, as a candidate in an election does." }
              isStealing: { type: boolean, description: Whether it will steal the lock after its notice period. }
    Waiter:
      type: object
      required: [session, handle, mode, position]
      properties:
        session: { $ref: "#/components/schemas/Session" }
        handle: { type: integer, format: int64, description: Identifies the request within its session. }
        mode: { $ref: "#/components/schemas/Mode" }
        position: { type: integer, description: The waiter at position 1 is next. }
        metadata: { $ref: "#/components/schemas/Metadata" }
        since: { $ref: "#/components/schemas/Since" }
        identity: { $ref: "#/components/schemas/Identity" }
        isKeyed: { type: boolean, description: Whether the wait belongs to a key instead of a session. }
        isStandby:
          { type: boolean, description: "Whether it waits for seven days, as a candidate in an election does." }
        isSkipped:
          {
            type: boolean,
            description: "Whether it is passed over, because its client is disconnected or its session is ending.",
          }
        permits:
          { type: integer, description: "For the first waiter that is not skipped: the permits that it asks for." }
        limit: { type: integer, description: "For the same waiter: its own limit." }
        nameCount: { type: integer, description: "For the same waiter: the number of its names, if it has several." }
        blockedOn: { $ref: "#/components/schemas/Name" }
    Identity:
      type: object
      description: The process that has the session.
      properties:
        program: { type: string }
        host: { type: string }
        pid: { type: integer }
        address: { type: string, description: The IP address from which it connected last. }
        credential: { type: string, description: The name of its credential in the access file. }
    Reservation:
      type: object
      description: Blocks the name for some time after its holder has gone.
      required: [why, mode, token, restMs]
      properties:
        why: { type: string, enum: [minHold, delay, break] }
        mode: { $ref: "#/components/schemas/Mode" }
        token: { $ref: "#/components/schemas/Token" }
        restMs: { type: integer, format: int64, description: "The remaining time, accurate to a few seconds." }
        metadata: { $ref: "#/components/schemas/Metadata" }
        isRecovered: { type: boolean, description: Whether recovery from a backup made it from a keyed lock. }
        isPermanent: { type: boolean, description: Whether it lasts until an operator ends it. }
    Error:
      type: object
      required: [code, message, outcome, retryable]
      properties:
        code:
          type: string
          pattern: "^LOCKD_[A-Z_]+$"
          examples: [LOCKD_BUSY]
        message: { type: string, description: "For people. Branch on the status or on `code`, not on this text." }
        outcome:
          type: string
          description: Whether the request took effect.
          enum: [not-applied, applied, unknown]
        retryable: { type: boolean, description: "True with status 503." }
        field: { type: string, description: "With status 400: the field that is wrong, missing or unknown." }
        because:
          type: string
          description: "With status 409: whether a holder, an earlier waiter or a reservation blocks the lock."
          enum: [holder, waiter, minHold, delay, break]
        holder: { $ref: "#/components/schemas/Holder" }
        retryAfterMs:
          { type: integer, format: int64, description: "With status 409: the remaining time of the reservation." }
        limit: { type: integer, description: "With status 409: the limit of the semaphore." }
