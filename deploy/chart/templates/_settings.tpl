{{/* The settings that all nodes share. `rk pod start` adds those of one node. */}}
{{- define "raftkafka.settings" -}}
{{- $tls := .Values.tls.existingSecret -}}
{{- $protocol := include "raftkafka.protocol" . -}}
{{- $listeners := list "INTERNAL://:9092" "CONTROLLER://:9093" -}}
{{- $protocols := list (print "INTERNAL:" $protocol) (print "CONTROLLER:" (ternary "PLAINTEXT" "SSL" (empty $tls))) -}}
{{- if .Values.external.enabled -}}
  {{- $listeners = append $listeners "EXTERNAL://:9094" -}}
  {{- $protocols = append $protocols (print "EXTERNAL:" $protocol) -}}
{{- end -}}
{{- $fixed := dict
  "listeners" $listeners
  "listener.security.protocol.map" $protocols
  "controller.listener.names" "CONTROLLER"
  "inter.broker.listener.name" "INTERNAL"
  "http.listener" (print (include "raftkafka.httpScheme" .) "://:9644")
  "cluster.secret.file" "/etc/raftkafka/cluster/secret"
-}}
{{- if include "raftkafka.registryPort" . -}}
  {{- $_ := set $fixed "schema.registry.listener" (print (include "raftkafka.httpScheme" .) "://:8081") -}}
{{- end -}}
{{- if hasKey .Values.config "schema.registry.listener" -}}
  {{- fail "config: the chart sets schema.registry.listener itself; use schemaRegistry.enabled" -}}
{{- end -}}
{{- range $name, $value := pick (.Values.objectStore | default dict) "url" "endpoint" "region" "account" -}}
  {{- if $value }}{{ $_ := set $fixed (print "object.store." $name) $value }}{{ end -}}
{{- end -}}
{{- if hasKey .Values.config "object.store.secret.key" -}}
  {{- if not (contains "${" (get .Values.config "object.store.secret.key" | toString)) -}}
    {{- fail "config: a ConfigMap would show object.store.secret.key; use objectStore.existingSecret" -}}
  {{- end -}}
{{- end -}}
{{- range $key, $value := .Values.config -}}
  {{- $isSecret := regexMatch "(password|passphrase|secret|secret\\.key|secret\\.access\\.key|keystore\\.key|master\\.key|user\\.info)$" $key -}}
  {{- $hasLogin := and (hasSuffix "jaas.config" $key) (regexMatch "(?i)(password|secret|user_[^=]*)\\s*=" (toString $value)) -}}
  {{- if and $value (or $isSecret $hasLogin) (not (contains "${" (toString $value))) -}}
    {{- fail (printf "config: a ConfigMap would show %s; take it from a Secret, with extraEnv and a placeholder of config.providers" $key) -}}
  {{- end -}}
{{- end -}}
{{- $ofOneNode := list "node.id" "broker.id" "broker.rack" "broker.machine" "advertised.listeners" "process.roles"
  "controller.listener" "controller.quorum.voters" "log.dir" "log.dirs" "metadata.log.dir" "ssl.keystore.location" -}}

{{- $factor := min 3 .Values.replicas -}}
{{- if hasKey .Values.config "default.replication.factor" -}}
  {{- $factor = get .Values.config "default.replication.factor" | int64 -}}
{{- end -}}
{{- $settings := dict
  "cluster.auto.balance.enable" true
  "default.replication.factor" $factor
  "min.insync.replicas" (ternary 2 1 (ge $factor 3))
  "allow.insecure.listeners" (ne $protocol "SASL_SSL")
-}}
{{- /* Otherwise the nodes size the internal topics by the voters, which stays right after `kubectl scale`. */ -}}
{{- if ge (int .Values.replicas) (min 3 .Values.voters) -}}
  {{- $_ := set $settings "offsets.topic.replication.factor" (min 3 .Values.replicas) -}}
  {{- $_ := set $settings "transaction.state.log.replication.factor" (min 3 .Values.replicas) -}}
  {{- $_ := set $settings "transaction.state.log.min.isr" (ternary 2 1 (ge (int .Values.replicas) 3)) -}}
{{- end -}}
{{- if $tls -}}
  {{- $_ := set $settings "ssl.truststore.location" "/etc/raftkafka/tls/ca.crt" -}}
{{- end -}}
{{- with .Values.users.superUsers -}}
  {{- if not $.Values.users.existingSecret -}}
    {{- fail "users.superUsers needs users.existingSecret, the Secret with their passwords" -}}
  {{- end -}}
  {{- $_ := set $settings "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
  {{- $_ := set $settings "super.users" (print "User:" (join ";User:" .)) -}}
{{- end -}}

{{- range $key, $value := .Values.config -}}
  {{- if or (hasKey $fixed $key) (has $key $ofOneNode) -}}
    {{- fail (printf "config: the chart sets %s itself; remove it" $key) -}}
  {{- end -}}
  {{- if and (hasSuffix ".replication.factor" $key) (gt (int $value) (int $.Values.replicas)) -}}
    {{- fail (printf "config: %s=%v needs at least that many replicas, but replicas=%v" $key $value $.Values.replicas) -}}
  {{- end -}}
  {{- $_ := set $settings $key $value -}}
{{- end -}}

{{- if and .Values.external.enabled (not .Values.external.allowAnonymous) (not .Values.users.existingSecret) -}}
  {{- $clientAuth := get $settings "listener.name.external.ssl.client.auth" | default (get $settings "ssl.client.auth") -}}
  {{- if not (and $tls (eq (toString $clientAuth | lower) "required")) -}}
    {{- fail "external.enabled would let every program that reaches the Services read, write and delete; set users.existingSecret, or external.allowAnonymous=true if that is meant" -}}
  {{- end -}}
{{- end -}}

{{- range $key, $value := merge $settings $fixed }}
{{ $key }}={{ include "raftkafka.settingValue" (list $value) }}
{{- end }}
{{- end }}

{{/* Helm reads every number as a float, and would print a large one with an exponent. */}}
{{- define "raftkafka.settingValue" -}}
{{- $value := first . -}}
{{- if kindIs "slice" $value -}}
  {{- $value = join "," $value -}}
{{- else if kindIs "float64" $value -}}
  {{- if ge $value 9223372036854775807.0 -}}
    {{- $value = "9223372036854775807" -}}
  {{- else if eq $value (floor $value) -}}
    {{- $value = int64 $value -}}
  {{- end -}}
{{- end -}}
{{- toString $value | replace "\\" "\\\\" | replace "\n" "\\n" -}}
{{- end }}

{{/* The fields of `Release` in raftkafka/operations/pod/release.py, except those that follow the number of replicas. */}}
{{- define "raftkafka.release" -}}
{{- $release := dict
  "name" (include "raftkafka.name" .)
  "namespace" .Release.Namespace
  "domain" (include "raftkafka.domain" .)
  "voters" (int .Values.voters)
  "volume" "/var/lib/kafka/data"
  "scratch" "/run/raftkafka"
-}}
{{- if .Values.tls.existingSecret }}{{ $_ := set $release "tls" "/etc/raftkafka/tls" }}{{ end -}}
{{- if .Values.users.existingSecret }}{{ $_ := set $release "users" "/etc/raftkafka/users" }}{{ end -}}
{{- if .Values.users.superUsers }}{{ $_ := set $release "metrics_user" .Values.metrics.user }}{{ end -}}
{{- if .Values.racks.enabled }}{{ $_ := set $release "rack_label" .Values.racks.label }}{{ end -}}
{{- with .Values.external -}}
  {{- if and .enabled (eq .type "NodePort") -}}
    {{- $_ := set $release "external_host" (.host | default "{hostIP}") -}}
    {{- $_ := set $release "external_port" (add1 .nodePort) -}}
    {{- $_ := set $release "external_port_step" 1 -}}
  {{- else if .enabled -}}
    {{- if not (contains "{id}" .host) -}}
      {{- fail "external.host must name each pod's load balancer, as in kafka-{id}.example.com" -}}
    {{- end -}}
    {{- $_ := set $release "external_host" .host -}}
    {{- $_ := set $release "external_port" (int .port) -}}
  {{- end -}}
{{- end -}}
{{- toPrettyJson $release -}}
{{- end }}
