package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

var steps = []struct {
	name string
	step func()
}{
	{"empty", empty}, {"register", register}, {"list", list}, {"guids", guids}, {"references", references},
	{"compatibility", compatibility}, {"config", config}, {"contracts", contracts}, {"modes", modes},
	{"deletes", deletes}, {"contexts", contexts}, {"empty-contexts", emptyContexts}, {"errors", errorCodes}, {"serde", serde},
}

const (
	note     = `,{"name":"note","type":"string","default":""}`
	required = `,{"name":"price","type":"int"}`
	latest   = -1
)

func with(params ...sr.Param) context.Context { return sr.WithParams(ctx, params...) }

func order(moreFields string) sr.Schema {
	return sr.Schema{Schema: `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}` + moreFields + `]}`}
}

func fixed(size int) sr.Schema {
	return sr.Schema{Schema: fmt.Sprintf(`{"type":"fixed","name":"Hash","size":%d}`, size)}
}

func create(subject string, schema sr.Schema) sr.SubjectSchema {
	return must(client.CreateSchema(ctx, subject, schema))
}

func names(schemas []sr.SubjectSchema) (found []string) {
	for _, each := range schemas {
		found = append(found, fmt.Sprintf("%s/%d", each.Subject, each.Version))
	}
	slices.Sort(found)
	return found
}

func empty() {
	equal(must(client.Subjects(ctx)), []string{})
	equal(slices.Sorted(slices.Values(must(client.SupportedTypes(ctx)))), []sr.SchemaType{sr.TypeAvro, sr.TypeProtobuf, sr.TypeJSON})
	equal(client.Compatibility(ctx)[0].Level, sr.CompatBackward)
	equal(client.Mode(ctx)[0], sr.ModeResult{Mode: sr.ModeReadWrite})
}

func register() {
	subject := "shop/orders ü-value"
	first, second := create(subject, order("")), create(subject, order(note))
	equal([]int{first.ID, first.Version, second.ID, second.Version}, []int{1, 1, 2, 2})
	equal(must(client.RegisterSchema(ctx, subject, order(""), -1, -1)), first.ID)
	equal(create("shop/copies", order("")).ID, first.ID)
	equal(must(client.LookupSchema(ctx, subject, order(note))), second)
	spaced := sr.Schema{Schema: strings.ReplaceAll(order("").Schema, ",", " , ")}
	equal(must(client.LookupSchema(with(sr.Normalize), subject, spaced)).ID, first.ID)
	equal(must(client.SchemaByID(ctx, first.ID)), order(""))
	equal(must(client.SchemaTextByID(ctx, first.ID)), order("").Schema)
	equal(must(client.SchemaByVersion(ctx, subject, latest)), second)
	equal(must(client.SchemaTextByVersion(ctx, subject, 2)), order(note).Schema)
	equal(must(client.SubjectVersions(ctx, subject)), []int{1, 2})
	equal(must(client.Schemas(ctx, subject)), []sr.SubjectSchema{first, second})
	equal(slices.Sorted(slices.Values(must(client.SubjectsByID(ctx, first.ID)))), []string{"shop/copies", subject})
	equal(must(client.SchemaVersionsByID(ctx, second.ID)), []sr.SubjectVersion{{Subject: subject, Version: 2}})
	equal(names(must(client.SchemaUsagesByID(ctx, first.ID))), []string{"shop/copies/1", subject + "/1"})
}

func list() {
	create("list-a", order(""))
	create("list-a", order(note))
	create("list-b", order(""))
	prefix := sr.SubjectPrefix("list-")
	equal(must(client.Subjects(with(prefix))), []string{"list-a", "list-b"})
	equal(must(client.Subjects(with(prefix, sr.Offset(1), sr.Limit(1)))), []string{"list-b"})
	equal(names(must(client.AllSchemas(with(prefix)))), []string{"list-a/1", "list-a/2", "list-b/1"})
	equal(names(must(client.AllSchemas(with(prefix, sr.LatestOnly)))), []string{"list-a/2", "list-b/1"})
	var answer struct{ MaxID int }
	check(client.Do(with(sr.FetchMaxID), "GET", "/schemas/ids/1", nil, &answer))
	equal(answer.MaxID, 2)
}

func guids() {
	made := create("guids", fixed(1))
	equal(must(client.SchemaByGUID(ctx, made.GUID)).Schema, fixed(1))
	equal(must(client.SchemaIDsByGUID(ctx, made.GUID)), []sr.ContextID{{Context: ".", ID: made.ID}})
}

func references() {
	for _, each := range []struct {
		kind              sr.SchemaType
		name, part, whole string
	}{
		{sr.TypeAvro, "Money", `{"type":"fixed","name":"Money","size":8}`,
			`{"type":"record","name":"Bill","fields":[{"name":"sum","type":"Money"}]}`},
		{sr.TypeProtobuf, "money.proto", `syntax = "proto3"; message Money { int64 cents = 1; }`,
			`syntax = "proto3"; import "money.proto"; message Bill { Money sum = 1; }`},
		{sr.TypeJSON, "money.json", `{"type":"integer"}`, `{"type":"object","properties":{"sum":{"$ref":"money.json"}}}`},
	} {
		money, bills := "money-"+each.kind.String(), "bills-"+each.kind.String()
		reference := sr.SchemaReference{Name: each.name, Subject: money, Version: 1}
		bill := sr.Schema{Schema: each.whole, Type: each.kind, References: []sr.SchemaReference{reference}}
		refused(sr.ErrInvalidSchema.Code, failure(client.CreateSchema(ctx, bills, bill)))
		create(money, sr.Schema{Schema: each.part, Type: each.kind})
		made := create(bills, bill)
		stored := must(client.SchemaByID(ctx, made.ID))
		equal(stored.Type, each.kind)
		equal(stored.References, bill.References)
		equal(must(client.LookupSchema(ctx, bills, bill)).ID, made.ID)
		equal(must(client.LookupSchema(ctx, bills, stored)).ID, made.ID)
		equal(names(must(client.SchemaReferences(ctx, money, 1))), []string{bills + "/1"})
		refused(sr.ErrReferenceExists.Code, client.DeleteSchema(ctx, money, 1, sr.SoftDelete))
		refused(sr.ErrReferenceExists.Code, failure(client.DeleteSubject(ctx, money, sr.SoftDelete)))
	}
}

func compatibility() {
	create("evolving", order(""))
	for _, version := range []int{1, latest, -2} { // -2 checks all versions
		equal(must(client.CheckCompatibility(ctx, "evolving", version, order(note))).Is, true)
		result := must(client.CheckCompatibility(with(sr.Verbose), "evolving", version, order(required)))
		equal(result.Is, false)
		equal(strings.Contains(strings.Join(result.Messages, " "), "price"), true)
	}
	refused(sr.ErrIncompatibleSchema.Code, failure(client.CreateSchema(ctx, "evolving", order(required))))
	check(client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatForward}, "evolving")[0].Err)
	equal(create("evolving", order(required)).Version, 2)
}

func config() {
	refused(sr.ErrSubjectLevelCompatibilityNotConfigured.Code, client.Compatibility(ctx, "one")[0].Err)
	for level := sr.CompatNone; level <= sr.CompatFullTransitive; level++ {
		for _, each := range client.SetCompatibility(ctx, sr.SetCompatibility{Level: level}, "one", "two", sr.GlobalSubject) {
			equal(each, sr.CompatibilityResult{Subject: each.Subject, Level: level})
		}
		equal(client.Compatibility(ctx, "two")[0].Level, level)
		equal(client.Compatibility(with(sr.DefaultToGlobal), "three")[0].Level, level)
	}
	for _, each := range client.ResetCompatibility(ctx, "one", "two", sr.GlobalSubject) {
		equal(each, sr.CompatibilityResult{Subject: each.Subject, Level: sr.CompatFullTransitive})
	}
	equal(client.Compatibility(with(sr.DefaultToGlobal), "one")[0].Level, sr.CompatBackward)
	target := create("target", fixed(2))
	check(client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatBackward, Alias: "target"}, "alias")[0].Err)
	equal(must(client.SchemaByVersion(ctx, "alias", latest)).ID, target.ID)
}

func contracts() {
	schema := fixed(3)
	schema.SchemaMetadata = &sr.SchemaMetadata{Properties: map[string]string{"owner": "shop"}, Sensitive: []string{"owner"}}
	rule := sr.SchemaRule{Name: "filled", Kind: sr.SchemaRuleKindCondition, Mode: sr.SchemaRuleModeWrite, Type: "CEL", Expr: "true"}
	schema.SchemaRuleSet = &sr.SchemaRuleSet{DomainRules: []sr.SchemaRule{rule}}
	equal(must(client.SchemaByID(ctx, create("contracts", schema).ID)), schema)
}

func modes() {
	refused(sr.ErrSubjectLevelModeNotConfigured.Code, client.Mode(ctx, "moved")[0].Err)
	refused(sr.ErrOperationNotPermitted.Code, failure(client.CreateSchemaWithIDAndVersion(ctx, "moved", fixed(4), 5000, 7)))
	equal(client.SetMode(ctx, sr.ModeImport, "moved")[0], sr.ModeResult{Subject: "moved", Mode: sr.ModeImport})
	moved := must(client.CreateSchemaWithIDAndVersion(ctx, "moved", fixed(4), 5000, 7))
	equal([]int{moved.ID, moved.Version}, []int{5000, 7})
	refused(sr.ErrOperationNotPermitted.Code, failure(client.RegisterSchema(ctx, "moved", fixed(5), 5000, 8)))
	equal(client.ResetMode(ctx, "moved")[0], sr.ModeResult{Subject: "moved", Mode: sr.ModeImport})
	refused(sr.ErrOperationNotPermitted.Code, client.SetMode(ctx, sr.ModeImport, "moved")[0].Err)
	check(client.SetMode(with(sr.Force), sr.ModeImport, "moved")[0].Err)

	check(client.SetMode(ctx, sr.ModeReadOnly)[0].Err)
	equal(client.Mode(with(sr.DefaultToGlobal), "frozen")[0].Mode, sr.ModeReadOnly)
	refusal := failure(client.CreateSchema(ctx, "frozen", fixed(6)))
	check(client.SetMode(ctx, sr.ModeReadWrite)[0].Err)
	refused(sr.ErrOperationNotPermitted.Code, refusal)
	equal(create("frozen", fixed(6)).ID, 5001)
}

func deletes() {
	check(client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, "gone")[0].Err)
	first := create("gone", fixed(7))
	create("gone", fixed(8))
	refused(sr.ErrSchemaVersionNotSoftDeleted.Code, client.DeleteSchema(ctx, "gone", 1, sr.HardDelete))
	check(client.DeleteSchema(ctx, "gone", 1, sr.SoftDelete))
	refused(sr.ErrSchemaVersionSoftDeleted.Code, client.DeleteSchema(ctx, "gone", 1, sr.SoftDelete))
	equal(must(client.SubjectVersions(ctx, "gone")), []int{2})
	equal(must(client.SubjectVersions(with(sr.ShowDeleted), "gone")), []int{1, 2})
	equal(must(client.SubjectVersions(with(sr.DeletedOnly), "gone")), []int{1})
	equal(must(client.SchemaByID(ctx, first.ID)), fixed(7))
	check(client.DeleteSchema(ctx, "gone", 1, sr.HardDelete))
	refused(sr.ErrSchemaNotFound.Code, failure(client.SchemaByID(ctx, first.ID)))
	refused(sr.ErrSubjectNotSoftDeleted.Code, failure(client.DeleteSubject(ctx, "gone", sr.HardDelete)))
	equal(must(client.DeleteSubject(ctx, "gone", sr.SoftDelete)), []int{2})
	refused(sr.ErrSubjectSoftDeleted.Code, failure(client.DeleteSubject(ctx, "gone", sr.SoftDelete)))
	equal(must(client.Subjects(with(sr.DeletedOnly))), []string{"gone"})
	equal(must(client.DeleteSubject(ctx, "gone", sr.HardDelete)), []int{2})
	equal(slices.Contains(must(client.Subjects(with(sr.ShowDeleted))), "gone"), false)
}

func contexts() {
	staging := sr.InContext(ctx, ".staging")
	made := must(client.CreateSchema(staging, "orders", fixed(9)))
	equal(made.Subject, ":.staging:orders")
	equal(made.ID, 1)
	equal(create(":.staging:copies", fixed(9)).ID, made.ID)
	equal(must(client.SchemaByID(staging, made.ID)), fixed(9))
	equal(must(client.SchemaByID(with(sr.Subject(made.Subject)), made.ID)), fixed(9))
	equal(must(client.Subjects(staging)), []string{":.staging:copies", made.Subject})
	equal(must(client.Contexts(ctx)), []string{".", ".staging"})
	check(client.SetCompatibility(staging, sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	equal(must(client.CreateSchema(staging, "orders", fixed(10))).Version, 2)
	equal(client.Compatibility(ctx)[0].Level, sr.CompatBackward)
}

func emptyContexts() {
	create(":.trial:orders", fixed(11))
	equal(must(client.Contexts(with(sr.ContextPrefix(".tr")))), []string{".trial"})
	refused(sr.ErrContextNotEmpty.Code, client.DeleteContext(ctx, ".trial"))
	must(client.DeleteSubject(ctx, ":.trial:orders", sr.SoftDelete))
	must(client.DeleteSubject(ctx, ":.trial:orders", sr.HardDelete))
	check(client.DeleteContext(ctx, ".trial"))
	equal(slices.Contains(must(client.Contexts(ctx)), ".trial"), false)
}

func errorCodes() {
	create("errors", order(""))
	before := must(client.AllSchemas(ctx))
	refused(sr.ErrSubjectNotFound.Code, failure(client.SchemaByVersion(ctx, "missing", 1)))
	refused(sr.ErrVersionNotFound.Code, failure(client.SchemaByVersion(ctx, "errors", 2)))
	refused(sr.ErrInvalidVersion.Code, failure(client.SchemaByVersion(ctx, "errors", 0)))
	refused(sr.ErrSchemaNotFound.Code, failure(client.SchemaByID(ctx, 1_000_000)))
	refused(sr.ErrSchemaNotFound.Code, failure(client.LookupSchema(ctx, "errors", order(note))))
	refused(sr.ErrInvalidSubject.Code, failure(client.CreateSchema(ctx, "a\x01b", order(""))))
	for _, kind := range must(client.SupportedTypes(ctx)) {
		for _, text := range []string{"{nonsense", strings.Repeat("[", 100_000)} {
			refused(sr.ErrInvalidSchema.Code, failure(client.CreateSchema(ctx, "new", sr.Schema{Schema: text, Type: kind})))
		}
	}
	large := sr.Schema{Schema: `{"description":"` + strings.Repeat("x", 2<<20) + `"}`, Type: sr.TypeJSON}
	refused(sr.ErrSchemaTooLarge.Code, failure(client.CreateSchema(ctx, "new", large)))
	refused(sr.ErrInvalidCompatibilityLevel.Code, client.Do(ctx, "PUT", "/config", map[string]string{"compatibility": "UP"}, nil))
	refused(sr.ErrInvalidMode.Code, client.Do(ctx, "PUT", "/mode", map[string]string{"mode": "UP"}, nil))
	equal(must(client.AllSchemas(ctx)), before)
}

// serde reads a value as a consumer does, which knows only the id in its header.
func serde() {
	type reading struct{ Degrees int }
	schema := sr.Schema{Schema: `{"type":"object","properties":{"Degrees":{"type":"integer"}}}`, Type: sr.TypeJSON}
	var writer, reader sr.Serde
	writer.Register(create("readings-value", schema).ID, reading{}, sr.EncodeFn(json.Marshal))
	encoded := writer.MustEncode(reading{21})
	id, _, err := reader.DecodeID(encoded)
	equal(must(client.SchemaByID(ctx, must(id, err))), schema)
	reader.Register(id, reading{}, sr.DecodeFn(json.Unmarshal))
	equal(must(reader.DecodeNew(encoded)), any(&reading{21}))
}
